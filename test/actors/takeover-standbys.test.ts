import { expect } from 'chai';
import type { JournalDraft } from '../../actors/ports.ts';
import { EffectiveGroupSettings } from '../../src/app/group-settings.ts';
import { resolveConfig } from '../../src/config/resolve.ts';
import { ConfigOverrides } from '../../src/store/config-overrides.ts';
import { MemoryKeyValues } from '../../src/store/memory-key-values.ts';
import { importedMember, joiningMember } from '../support/machines/classic-requests.ts';
import { readTasks } from '../support/machines/task-notation.ts';
import { RecordingLogger } from '../support/recording-logger.ts';
import { ALL_TASKS, ClassicMembersFixture } from '../support/server/classic-members-fixture.ts';

const REMOVED = 'The standby tasks will be removed';
const BOTH = '1:[0-1]';

/** Takes over a group in which A has all active tasks, and each further member has the given standbys. */
async function takeOver(standbys: readonly string[], flags: Record<string, string> = {}) {
  const fixture = new ClassicMembersFixture();
  const settings = new EffectiveGroupSettings({
    config: resolveConfig({ flags }).config,
    overrides: new ConfigOverrides(new MemoryKeyValues()),
    nodeId: 1,
    log: new RecordingLogger(),
    storedDefaults: () => fixture.group?.applicationDefaults,
  });
  const drafts: JournalDraft[] = [];
  await fixture.load({ settings, journal: { write: (draft) => drafts.push(draft) } });
  await fixture.host(
    importedMember(joiningMember('A'), readTasks(ALL_TASKS)),
    ...standbys.map((tasks, index) =>
      importedMember(
        joiningMember(`B${index}`, { processId: `00000000-0000-4000-8000-00000000000${index}` }),
        [],
        readTasks(tasks),
      ),
    ),
  );
  await fixture.load({ settings });
  return {
    standbys: settings.group('g').numStandbyReplicas,
    stored: fixture.group?.lastAssignmentConfigs[0]?.value,
    warns: drafts.some(({ because }) => JSON.stringify(because).includes(REMOVED)),
  };
}

describe('the standbys of a classic group after its takeover', () => {
  for (const [title, assigned, standbys, warns] of [
    ['are none if it had none', [], 0, false],
    ['are kept, although a stateless task has none', ['1:[0]', '1:[1]'], 1, false],
    ['do not count a warm-up', [BOTH, '1:[0]'], 1, false],
    ['are none if it had only a warm-up', ['1:[0]'], 0, true],
    ["are capped at the server's limit", [BOTH, BOTH, BOTH], 2, false],
  ] as const) {
    it(title, async () => {
      expect(await takeOver(assigned)).to.deep.equal({ standbys, stored: `${standbys}`, warns });
    });
  }

  it("rank below the server's setting", async () => {
    const result = await takeOver([BOTH], { 'group.streams.num.standby.replicas': '0' });
    expect(result).to.deep.equal({ standbys: 0, stored: '0', warns: true });
  });
});
