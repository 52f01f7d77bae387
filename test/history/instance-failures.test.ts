import { expect } from 'chai';
import type { MemberIdentity, RemovalReason } from '../../machines/explain/events.ts';
import { InstanceFailures, type Roster } from '../../src/history/instance-failures.ts';

type Ids = (
  instance: string,
  run: number,
) => { processId: string; name: string; clientHost?: string };

const uuid = (instance: string, run: number) =>
  `${instance.repeat(8)}-0000-0000-0000-${String(run).padStart(12, '0')}`;
const keptDisk: Ids = (instance) => ({ processId: instance, name: instance });
const IDS: Readonly<Record<string, Ids>> = {
  'a kept disk': keptDisk,
  'a new process id for each run': (name, run) => ({ processId: uuid(name, run), name }),
  'default client ids': (...run) => ({ processId: uuid(...run), name: `app-${uuid(...run)}` }),
  'one client id for all': (...run) => ({ processId: uuid(...run), name: 'app' }),
};

/**
 * Plays steps such as `+a1` (thread 1 of instance a joins), `-a1` (it leaves), `!a` (the instance dies,
 * and is removed 45 s later) and `20` (seconds pass). Returns each change of the result with its time.
 */
function play(script: string, ids = keptDisk, reason: RemovalReason = 'sessionTimeout'): string[] {
  const failures = new InstanceFailures();
  const members = new Map<MemberIdentity, { thread: string; diedAtMs?: number }>();
  const runs = new Map<string, number>();
  const roster: Roster = {
    members: () => members.keys(),
    hasProcess: (id) => [...members.keys()].some(({ processId }) => processId === id),
  };
  const changes: string[] = [];
  let [atMs, latest] = [0, ''];
  const tick = () => {
    for (const [member, { diedAtMs: seenAtMs = atMs }] of members) {
      if (atMs - seenAtMs < 45_000) continue;
      members.delete(member);
      failures.removed(member, reason, { atMs, seenAtMs }, roster);
    }
    const found = failures
      .find(atMs)
      .map(({ member, symptom }) => `${member.name} ${symptom}`)
      .join();
    if (found !== latest) changes.push(`${atMs / 1_000}: ${found || 'none'}`);
    latest = found;
    atMs += 1_000;
  };
  const apply = (step: string, memberId: string) => {
    const [action, instance = '', thread = ''] = step;
    const run = runs.get(instance) ?? 0;
    if (action === '+') {
      const { processId, name, clientHost = '' } = ids(instance, run);
      const clientId = `${name}-StreamThread-${thread}-consumer`;
      const member = {
        memberId,
        name: instance,
        instanceId: null,
        clientId,
        clientHost,
        processId,
      };
      members.set(member, { thread });
      failures.joined(member, atMs, roster);
      return;
    }
    if (action === '!') runs.set(instance, run + 1);
    for (const [member, state] of [...members].filter(([{ name }]) => name === instance)) {
      if (action === '!') state.diedAtMs ??= atMs;
      if (state.thread !== thread) continue;
      members.delete(member);
      failures.removed(member, 'left', { atMs, seenAtMs: atMs }, roster);
    }
  };
  for (const [index, step] of `${script} 600`.split(/ +/).entries()) {
    if (/^\d/.test(step)) for (let second = 0; second < Number(step); second++) tick();
    else apply(step, `m${index}`);
  }
  return changes;
}

describe('InstanceFailures', () => {
  const each = (steps: string) => [...'abcde'].map((name) => steps.replaceAll('x', name)).join('');

  for (const [title, ids] of Object.entries(IDS)) {
    it(`finds the third crash of an instance with ${title}, and ends after the repair`, () => {
      expect(play(`+a1 ${'+b1 +b2 +b3 20 !b 10 '.repeat(5)} +b1`, ids)).to.deep.equal([
        '125: b removals',
        '276: none',
      ]);
    });

    it(`ignores four rolling restarts and a scale-in without leaves, with ${title}`, () => {
      const start = each('+x1 +x2 10 ');
      expect(play(start + each('!x 5 +x1 +x2 10 ').repeat(4), ids)).to.deep.equal([]);
      expect(play(start + each('!x 50 '), ids)).to.deep.equal([]);
    });
  }

  it('keeps reporting an instance through the back-off of Kubernetes', () => {
    const runs = [10, 20, 40, 80, 160, 300, 300, 300, 300].map((wait) => `+b1 20 !b ${wait}`);
    expect(play(`+a1 ${runs.join(' ')}`)).to.deep.equal(['135: b removals', '1856: none']);
  });

  it('does not connect default client ids on different hosts', () => {
    const ids: Ids = (...run) => ({
      processId: uuid(...run),
      name: `app-${uuid(...run)}`,
      clientHost: run.join(),
    });
    expect(play(`+a1 ${'+b1 60 !b 10 '.repeat(4)}`, ids)).to.deep.equal([]);
  });

  it('does not count the removal of a fenced member, which is alive', () => {
    const script = `+a1 ${'+b1 20 !b 10 '.repeat(5)}`;
    expect(play(script)).to.deep.equal(['125: b removals', '276: none']);
    expect(play(script, keptDisk, 'fenced')).to.deep.equal([]);
  });

  it('needs five crashes if no instance keeps running', () => {
    expect(play('+b1 20 !b 10 '.repeat(5))).to.deep.equal(['185: b removals', '276: none']);
  });

  it('ignores crashes that are spread over more than ten minutes', () => {
    expect(play(`+a1 ${'+b1 300 !b 10 '.repeat(6)}`)).to.deep.equal([]);
  });

  for (const [title, cycle] of Object.entries({
    'after the leave': '-b1 +b2 5 -b2 +b1 5 ',
    'before the leave': '+b2 1 -b1 5 +b1 1 -b2 5 ',
    'before the leave, once a minute': '+b2 1 -b1 60 +b1 1 -b2 60 ',
  })) {
    it(`finds threads whose replacements join ${title}`, () => {
      for (const sibling of ['', '+b9']) {
        const changes = play(`+a1 +b1 ${sibling} 5 ${cycle.repeat(4)}`);
        expect(changes.join()).to.match(/^\d+: b replacedThreads,\d+: none$/);
      }
    });
  }

  it('ignores orderly restarts of one instance', () => {
    expect(play(`+a1 ${'+b1 +b2 5 -b1 -b2 1 '.repeat(9)}`)).to.deep.equal([]);
  });

  it('counts threads that fail together once', () => {
    expect(play('+a1 +b1 +b2 +b3 5 -b1 +b4 1 -b2 +b1 1 -b3 +b2')).to.deep.equal([]);
  });
});
