import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import type { OverviewResponse } from '../../../../src/admin/api/types.ts';
import { INSTANCE_HOSTS, type InstanceSet } from '../../../../test/support/ha/instance-set.ts';
import type { KafkaCluster } from '../../../../test/support/kafka/cluster.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import type { CaseRun } from '../case-run.ts';
import type { Deployment } from '../headgate-faults.ts';
import { strikeBroker } from './broker-events.ts';
import { type Lane, nameOf, type OverlappingEvent } from './events.ts';
import type { Fleet } from './fleet.ts';
import { strikeHeadgate } from './headgate-events.ts';

/** The diagnosis remembers a failing instance for ten minutes. */
const HEALTH_WAIT = { timeoutMs: 660_000, pause: () => sleep(2000) };

export type Stage = {
  readonly cluster: KafkaCluster;
  readonly deployment: Deployment;
  readonly fleet: Fleet;
  readonly runs: readonly CaseRun[];
};

/**
 * Runs the lanes at the same time, and resolves when every fault has been healed.
 *
 * @throws If an event has failed, once the other lanes have ended.
 */
export async function runEvents(lanes: readonly Lane[], stage: Stage): Promise<void> {
  await stage.fleet.enter('events');
  const results = await Promise.allSettled(
    lanes.map(async (lane) => {
      for (const event of lane) {
        await sleep(event.afterMs);
        await runEvent(event, stage).catch((cause: unknown) => {
          throw new Error(`The event "${nameOf(event)}" failed: ${errorMessage(cause)}`, { cause });
        });
      }
    }),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
  // This fails if an instance has crashed since the last event of its lane.
  await stage.deployment.instances.settled();
  await stage.fleet.enter('healed');
}

async function runEvent(event: OverlappingEvent, stage: Stage): Promise<void> {
  const { cluster, deployment, fleet, runs } = stage;
  const note = (type: 'eventBegins' | 'eventEnds', subject: string): void => {
    for (const run of runs) run.record({ type, at: Date.now(), kind: nameOf(event), subject });
  };
  let struck = '';
  const begin = (subject: string): void => {
    struck = subject;
    note('eventBegins', subject);
  };
  if (event.part === 'broker')
    await strikeBroker(cluster, event, runs[event.choice % runs.length]?.spec.id ?? '', begin);
  else if (event.part === 'headgate') await strikeHeadgate(deployment, event, fleet, begin);
  else if (event.part === 'jvm') await fleet.strike(event, begin);
  else {
    begin('');
    const { instances } = deployment;
    await fleet.operate(event, instances.adminAddress(instances.hosts[0] ?? INSTANCE_HOSTS[0]));
  }
  note('eventEnds', struck);
}

/** Waits until a group has no drain, and its verdict is Healthy. */
export async function awaitHealth(instances: InstanceSet, groupId: string): Promise<void> {
  let last = '';
  const isHealthy = async (): Promise<boolean> => {
    const { verdict, drains, diagnosis } = await instances.get<OverviewResponse>(
      `/api/group?group=${groupId}`,
    );
    const findings = diagnosis.findings.map(({ kind, text }) => `${kind}: ${text}`);
    last = [`${verdict}, with ${drains.length} drains`, ...findings].join('\n');
    return verdict === 'Healthy' && drains.length === 0;
  };
  await waitFor('the verdict Healthy', isHealthy, { ...HEALTH_WAIT, details: () => last });
}
