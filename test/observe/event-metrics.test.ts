import { expect } from 'chai';
import type { JournalEvent, Rebalance } from '../../machines/explain/events.ts';
import { createMetrics } from '../../src/observe/metrics.ts';
import { parseSamples } from '../support/server/metric-samples.ts';

const member = {
  memberId: 'A',
  name: 'a',
  instanceId: null,
  clientId: 'a',
  clientHost: 'h',
  processId: 'p',
};

function ended(outcome: Rebalance['outcome']): JournalEvent {
  const times = { durationMs: 6_000, assignmentMs: 1_000, revocationMs: 2_000, warmupMs: 3_000 };
  const rest = { firstEpoch: 1, lastEpoch: 1, startedAtMs: 0, triggerCount: 0, movedTasks: 0 };
  return { type: 'rebalanceEnded', rebalance: { ...times, ...rest, triggers: [], outcome } };
}

async function samplesAfter(...events: JournalEvent[]) {
  const metrics = createMetrics({ processMetrics: false });
  for (const event of events) metrics.recordEvent(event);
  return parseSamples(await metrics.text());
}

describe('event metrics', () => {
  it('count removals, completed moves and warm-ups', async () => {
    const samples = await samplesAfter(
      { type: 'memberRemoved', member, reason: 'sessionTimeout', text: '' },
      { type: 'tasksMoved', tasks: ['0_0', '0_1'], from: member, to: member, cause: null },
      { type: 'tasksChanged', member, added: { warmup: ['0_2'] }, removed: {} },
      { type: 'tasksChanged', member, added: { active: ['0_2'] }, removed: { warmup: ['0_2'] } },
    );
    expect(samples).to.include({
      'headgate_member_removals_total{reason="sessionTimeout"}': 1,
      'headgate_member_removals_total{reason="left"}': 0,
      headgate_completed_task_moves_total: 2,
      headgate_warmups_started_total: 1,
    });
  });

  it('time only completed rebalances', async () => {
    expect(await samplesAfter(ended('completed'), ended('abandoned'))).to.include({
      headgate_rebalance_duration_seconds_count: 1,
      headgate_rebalance_duration_seconds_sum: 6,
      'headgate_rebalance_phase_seconds_total{phase="assignment"}': 1,
      'headgate_rebalance_phase_seconds_total{phase="revocation"}': 2,
      'headgate_rebalance_phase_seconds_total{phase="warmup"}': 3,
    });
  });
});
