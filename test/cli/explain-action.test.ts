import { expect } from 'chai';
import type { GroupSettings } from '../../machines/model/settings.ts';
import { type Action, explainAction } from '../../src/cli/demo/explain-action.ts';
import type { ProcessStatus, SandboxProcess } from '../../src/cli/demo/sandbox-api.ts';

const SETTINGS = {
  sessionTimeoutMs: 6_000,
  heartbeatIntervalMs: 1_000,
  disconnectTimeoutMs: 3_000,
  isDisconnectTimeoutSet: true,
  takeoverTimeoutMs: 0,
  numWarmupReplicas: 6,
} as GroupSettings;

type Held = 'active' | 'standby' | 'nothing' | 'removed';

/** Explains an action on the first of some processes, in a group with one task. */
function explain(
  action: Action,
  ...rows: (readonly [ProcessStatus, Held, isDraining?: boolean])[]
): string {
  const processes = rows.map(([status, role, isDraining = false], index): SandboxProcess => {
    const hasTask = role === 'active' || role === 'standby';
    const tasks = hasTask ? [{ task: '0_0', role, isRevoking: false }] : [];
    const member =
      role === 'removed' ? null : { state: 'stable', isDraining, tasks, removalInMs: null };
    return { name: `p${index}`, processId: `p${index}`, status, member };
  });
  const isPaused = !rows.some(([status, role]) => status === 'running' && role === 'active');
  const name = action === 'start' ? 'new' : 'p0';
  return explainAction(action, name, { processes, tasks: [{ isPaused }] }, SETTINGS).explanation;
}

describe('explainAction', () => {
  const OWNER = ['running', 'active'] as const;
  const IDLE = ['running', 'nothing'] as const;

  for (const action of ['stop', 'kill', 'freeze'] as const) {
    it(`describes a takeover after a ${action} only if there is a task and a process to take it`, () => {
      expect(explain(action, OWNER, IDLE)).to.match(/take over its tasks.*each task pauses/);
      expect(explain(action, OWNER, ['running', 'standby'])).to.contain('runs at once');
      expect(explain(action, OWNER, ['frozen', 'standby'], IDLE)).to.contain('each task pauses');
      expect(explain(action, IDLE, OWNER))
        .to.contain('no active task')
        .and.not.match(/take|restor/);
      for (const others of [[], [['killed', 'nothing']], [['frozen', 'standby']]] as const)
        expect(explain(action, OWNER, ...others))
          .to.contain('its tasks stay paused')
          .and.not.match(/take|restor|drain/);
    });
  }

  it('says that a drain was unfinished, and then does not suggest one', () => {
    for (const action of ['stop', 'kill'] as const) {
      expect(explain(action, ['running', 'active', true], IDLE))
        .to.contain('Its drain was unfinished')
        .and.not.contain('drain a process');
      expect(explain(action, ['running', 'nothing', true], OWNER)).not.to.contain('unfinished');
      expect(explain(action, OWNER, IDLE)).not.to.contain('unfinished');
    }
    expect(explain('stop', OWNER, IDLE)).to.contain('drain a process before you stop it');
  });

  it('names the disconnect timeout only if it can remove the killed process', () => {
    const [early, late] = ['gives it 3 s to reconnect', 'when its session expires after 6 s'];
    expect(explain('kill', IDLE, OWNER)).to.contain(early);
    expect(explain('kill', OWNER, ['running', 'standby'])).to.contain(early);
    expect(explain('kill', OWNER, IDLE)).to.contain(late);
    expect(explain('kill', IDLE)).to.contain(late);
    expect(explain('kill', IDLE, OWNER, ['killed', 'nothing'])).to.contain(late);
    expect(explain('kill', ['frozen', 'nothing'], OWNER)).to.contain('at the latest 6 s');
    expect(explain('kill', ['frozen', 'removed'], OWNER)).to.equal(
      'Its member had already been removed, so nothing changes in the group.',
    );
  });

  it('describes a warm-up after a start only if a task is running', () => {
    expect(explain('start', OWNER)).to.contain('warm-up').and.not.contain('no heartbeats');
    expect(explain('start', ['stopped', 'removed'])).to.equal(
      'Its member joins the group, which starts a rebalance. No task is running, and each stays paused until a running process has received it and restored its state.',
    );
    expect(explain('start', ['killed', 'active']))
      .to.contain('keeps its tasks until it is removed')
      .and.not.contain('warm-up');
  });

  it('tells whether a resumed process was removed, and whether a drain moves tasks', () => {
    expect(explain('resume', ['frozen', 'active'])).to.contain('was still in the group');
    expect(explain('resume', ['frozen', 'removed'])).to.contain('joins again');
    expect(explain('drain', OWNER, IDLE)).to.contain('moves its tasks');
    expect(explain('drain', IDLE, OWNER)).to.contain('no task to hand over');
    expect(explain('drain', OWNER, ['frozen', 'nothing'])).to.contain('cannot finish');
  });
});
