import { expect } from 'chai';
import { PersistentMap } from '../../../machines/lib/persistent-map.ts';
import type { Member } from '../../../machines/model/member.ts';
import type {
  ChangelogEvidence,
  MemberTransientState,
  TaskProtection,
} from '../../../machines/model/transient-state.ts';
import { updateReportCounts } from '../../../machines/state/reported-stores.ts';
import {
  measureSilence,
  type ProcessSilence,
  type SilenceView,
} from '../../../machines/takeover/process-silence.ts';
import { activeTasksOf } from '../../../machines/takeover/remove-process.ts';
import { findObstacle, type ObstacleId } from '../../../machines/takeover/takeover-obstacles.ts';
import { UNEXAMINED } from '../../../machines/takeover/task-protection.ts';
import { freeze } from '../../support/actors/takeover-group.ts';
import { uuidOf } from '../../support/actors/threaded-group.ts';
import { startWriting } from '../../support/actors/writing-group.ts';
import { GROUP_ID } from '../../support/machines/in-memory-coordinator.ts';
import { UNLOGGED_REPORT } from '../../support/machines/store-reports.ts';

type Facts = SilenceView & {
  readonly process: ProcessSilence;
  readonly protection: TaskProtection;
};
type Change = { readonly [Part in keyof Facts]?: Partial<Facts[Part]> };
type Evidence = 'silence' | 'changelogs';

const BOTH = ['silence', 'changelogs'] as const;

/** Returns the facts of a real group, by which its process `a` is to be removed. */
async function factsOfDeadProcess(evidence: Evidence): Promise<Facts> {
  const writing = await startWriting();
  // Lagging standbys keep the process in the group, and `UNEXAMINED` then hides that obstacle.
  writing.changelogs.sizeOf = () => 1_000_000_000n;
  await (evidence === 'silence' ? freeze(writing, 'a1') : writing.loseZone());
  await writing.run(6_000);
  const { harness, clock } = writing;
  const { group, transient } = harness.router.view(GROUP_ID) ?? expect.fail();
  const view = { group, transient, context: { settings: harness.settings, nowMs: clock.nowMs() } };
  return {
    ...view,
    process: measureSilence(view, uuidOf('a'), () => 6_000),
    protection: UNEXAMINED,
  };
}

function obstacleOf({ process, protection, group, transient, context }: Facts, change: Change) {
  return findObstacle(
    { ...process, ...change.process },
    { ...protection, ...change.protection },
    {
      group: { ...group, ...change.group },
      transient: { ...transient, ...change.transient },
      context: { ...context, ...change.context },
    },
  );
}

const withMember =
  (change: Partial<Member>) =>
  ({ process }: Facts): Change => ({
    process: { members: process.members.map((member) => ({ ...member, ...change })) },
  });

const withState =
  (change: Partial<MemberTransientState>) =>
  ({ process }: Facts): Change => ({
    process: { states: process.states.map((state) => ({ ...state, ...change })) },
  });

const withEvidence =
  (change: (evidence: ChangelogEvidence) => ChangelogEvidence | undefined) =>
  ({ transient: { silenceWatch = expect.fail() } }: Facts): Change => {
    const { findings } = silenceWatch;
    const evidence = change(findings.evidence ?? expect.fail());
    return {
      transient: { silenceWatch: { ...silenceWatch, findings: { ...findings, evidence } } },
    };
  };

/** Lets every changelog grow by this many records from one sample to the next. */
const withGrowth = (records: number) =>
  withEvidence((evidence) => ({
    ...evidence,
    samples: evidence.samples.map(({ atMs, ends }, index) => ({
      atMs,
      ends: new Map([...ends.keys()].map((task) => [task, BigInt(index * records)])),
    })),
  }));

/** For each rule, the kinds of evidence to which it applies, and the change of the facts that it detects. */
const CASES: Record<ObstacleId, readonly [readonly Evidence[], (facts: Facts) => Change]> = {
  unloggedStore: [
    BOTH,
    ({ group: { reportCounts: counts } }) => ({
      group: {
        reportCounts: updateReportCounts(counts, undefined, { clientTags: UNLOGGED_REPORT }),
      },
    }),
  ],
  migrating: [
    BOTH,
    () => ({ group: { migration: { phase: 'HandingBack', sinceMs: 0, placeholder: null } } }),
  ],
  topologyUpdate: [
    BOTH,
    ({ group: { membersByTopologyEpoch: epochs } }) => ({
      group: { membersByTopologyEpoch: epochs.set('99', [...epochs.values()][0] ?? expect.fail()) },
    }),
  ],
  checksNotStarted: [BOTH, () => ({ transient: { silenceWatch: undefined } })],
  otherThreadHeard: [BOTH, () => ({ process: { isOverdue: false, spreadMs: 1_501 } })],
  staticMember: [
    BOTH,
    (facts) => ({
      ...withMember({ instanceId: 'a' })(facts),
      context: { settings: { ...facts.context.settings, takeoverTimeoutMs: 0 } },
    }),
  ],
  temporarilyLeft: [
    BOTH,
    (facts) => ({
      ...withMember({ memberEpoch: -2 })(facts),
      context: { settings: { ...facts.context.settings, numStandbyReplicas: 0 } },
    }),
  ],

  notJavaClient: [BOTH, withState({ connection: undefined })],
  oldClient: [BOTH, withState({ heartbeatVersion: 0 })],
  sessionExtended: [BOTH, () => ({ process: { isExtended: true, remainingMs: 2_001 } })],
  lostConnection: [['silence'], withState({ connection: { id: 1, state: 'lost' } })],

  unmeasurable: [['changelogs'], withEvidence(() => undefined)],
  noHeirs: [
    ['changelogs'],
    ({ group: { holders } }) => ({
      group: { holders: { ...holders, standby: PersistentMap.empty() } },
    }),
  ],
  notStreamThread: [['changelogs'], withMember({ clientId: 'worker' })],
  formerInterval: [['changelogs'], () => ({ process: { knowsInterval: false } })],
  clusterJustReached: [
    ['changelogs'],
    withEvidence((all) => ({ ...all, clusterReachedForMs: 44_999 })),
  ],
  stillReconnecting: [
    ['changelogs'],
    ({ context }) => ({ process: { recoveryEndMs: context.nowMs + 1 } }),
  ],
  tooFewSamples: [
    ['changelogs'],
    withEvidence((all) => ({ ...all, samples: all.samples.slice(1) })),
  ],
  stillWriting: [['changelogs'], withGrowth(1)],
  heirsNotWriting: [['changelogs'], withGrowth(0)],

  topologyNotReady: [
    BOTH,
    ({ transient: { configured = expect.fail() } }) => ({
      transient: {
        configured: { ...configured, problem: { status: 'MISSING_SOURCE_TOPICS', detail: 'in' } },
      },
    }),
  ],
  noReceiver: [BOTH, () => ({ protection: { hasReceiver: false } })],
  onlyStatelessTasks: [
    ['silence'],
    ({ transient: { configured = expect.fail() } }) => {
      const subtopologies = configured.subtopologies.map((entry) => ({
        ...entry,
        stateful: false,
      }));
      return { transient: { configured: { ...configured, subtopologies } } };
    },
  ],
  noStandby: [
    BOTH,
    ({ process }) => ({ protection: { withoutStandby: activeTasksOf(process.members) } }),
  ],
};

for (const evidence of BOTH) {
  describe(`the obstacles of a process that is judged by its ${evidence}`, () => {
    let facts: Facts;

    before(async () => {
      facts = await factsOfDeadProcess(evidence);
    });

    it('are absent if it has died', () => {
      expect(obstacleOf(facts, {})).to.equal(undefined);
    });

    for (const [id, [kinds, change]] of Object.entries(CASES)) {
      const applies = kinds.includes(evidence);
      it(`${applies ? 'include' : 'do not include'} ${id}`, () => {
        const found = obstacleOf(facts, change(facts))?.id;
        if (applies) expect(found).to.equal(id);
        else expect(found).not.to.equal(id);
      });
    }
  });
}
