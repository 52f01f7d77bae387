import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import type { OverviewResponse } from '../../../../src/admin/api/types.ts';
import { INSTANCE_HOSTS, type InstanceSet } from '../../../../test/support/ha/instance-set.ts';
import type { KafkaCluster } from '../../../../test/support/kafka/cluster.ts';
import { fetchWithToken } from '../../../../test/support/security/admin-token.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import type { CaseRun } from '../case-run.ts';
import type { Deployment } from '../headgate-faults.ts';
import { findBroker, strikeBroker } from './broker-events.ts';
import { AIM_MS_MAX, type Lane, nameOf, type OverlappingEvent } from './events.ts';
import type { Fleet } from './fleet.ts';
import { findHosts, strikeHeadgate, watchShards } from './headgate-events.ts';

/** The diagnosis remembers a failing instance for ten minutes. */
const HEALTH_WAIT = { timeoutMs: 660_000, pause: () => sleep(2000) };
const REQUEST_MS_MAX = 5000;
/** This outlasts several faults of Headgate in a row. */
const REQUEST_WAIT = { timeoutMs: 420_000, pause: () => sleep(1000) };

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

type Fault = OverlappingEvent<'broker' | 'headgate' | 'jvm'>;
/** Begins a fault whose subject is known, or follows from the names of the JVMs that it is aimed at. */
type Strike = (jvms: readonly string[]) => Promise<void>;

async function runEvent(event: OverlappingEvent, stage: Stage): Promise<void> {
  const { deployment, fleet, runs } = stage;
  if (event.part === 'operation') {
    return noted(event, runs, (begin) => {
      begin('');
      return fleet.operate(event, adminOf(deployment.instances));
    });
  }
  const run = runs[(event.aim?.group ?? event.choice) % runs.length] as CaseRun;
  const strike = await prepare(event, run, stage);
  return event.aim === undefined ? strike([]) : strikeInHandover(event, strike, run, stage);
}

/** Drains one instance of a group, strikes at the group's next revocation, and then undoes the drain. */
async function strikeInHandover(
  { choice, aim }: Fault,
  strike: Strike,
  run: CaseRun,
  { deployment, fleet }: Stage,
): Promise<void> {
  const { id } = run.spec;
  const jvm = await fleet.pickSteady(
    choice,
    (name) => run.view.tasksOn(`${id}-${name}`).length > 0,
  );
  const request = (route: 'drain' | 'undrain'): Promise<boolean> =>
    fetchWithToken(`http://${adminOf(deployment.instances)}/groups/${id}/${route}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ clientIds: [`${id}-${jvm.name}`] }),
      signal: AbortSignal.timeout(REQUEST_MS_MAX),
    }).then(
      // A refusal is final too: the instance may have gone, or no other one can take its tasks.
      async (response) => (await response.text()) !== '' && response.status < 500,
      () => false,
    );
  const aiming = AbortSignal.timeout(AIM_MS_MAX);
  const revoked = run.nextRevocation(aiming);
  const drained = waitFor(
    'the drain',
    async () => aiming.aborted || request('drain'),
    REQUEST_WAIT,
  );
  const { name = '', tasks = [] } = (await revoked) ?? {};
  const receivers = tasks.flatMap((task) => run.view.replicasOf(task));
  const names = aim?.jvm === 'holder' ? [name] : receivers.filter((other) => other !== name);
  await Promise.all([drained, strike(names.map((each) => each.slice(id.length + 1)))]);
  // The drain of a JVM that an operation is stopping ends with that JVM.
  const undo = async (): Promise<boolean> => fleet.isStopping(jvm) || request('undrain');
  await waitFor(`the end of the drain of ${id}-${jvm.name}`, undo, REQUEST_WAIT);
}

/** Finds the broker or the Headgate instances to strike beforehand, because that can take seconds. */
async function prepare(event: Fault, run: CaseRun, stage: Stage): Promise<Strike> {
  const { cluster, deployment, fleet, runs } = stage;
  const { id } = run.spec;
  if (event.part === 'jvm')
    return (jvms) => noted(event, runs, (begin) => fleet.strike(event, begin, jvms));
  if (event.part === 'broker') {
    const broker = await findBroker(cluster, event, id);
    return () =>
      noted(event, runs, (begin) => {
        begin(`${broker}`);
        return strikeBroker(cluster, event, broker);
      });
  }
  const hosts = await findHosts(deployment.instances, event, id);
  return () =>
    noted(event, runs, (begin) => {
      let faultAt = 0;
      const strike = (): Promise<void> => {
        faultAt = begin(hosts.join());
        return strikeHeadgate(deployment, event, hosts, fleet);
      };
      if (event.target === 'all') return strike();
      const byId = new Map(runs.map((each) => [each.spec.id, each]));
      return watchShards(deployment.instances, hosts.join(), [...byId.keys()], strike, (moved) =>
        byId.get(moved)?.record({ type: 'shardMoved', at: Date.now(), faultAt }),
      );
    });
}

/** Records the start and the end of an event in every run. `begin` returns the time of the start. */
async function noted(
  event: OverlappingEvent,
  runs: readonly CaseRun[],
  work: (begin: (subject: string) => number) => Promise<void>,
): Promise<void> {
  const fields = { kind: nameOf(event), ...(event.aim && { isAimed: true }) };
  let subject = '';
  const note = (type: 'eventBegins' | 'eventEnds'): number => {
    const at = Date.now();
    for (const run of runs) run.record({ type, at, subject, ...fields });
    return at;
  };
  await work((struck) => {
    subject = struck;
    return note('eventBegins');
  });
  note('eventEnds');
}

function adminOf(instances: InstanceSet): string {
  return instances.adminAddress(instances.hosts[0] ?? INSTANCE_HOSTS[0]);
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
