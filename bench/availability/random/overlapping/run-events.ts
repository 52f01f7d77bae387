import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../../../machines/lib/error-message.ts';
import type { OverviewResponse } from '../../../../src/admin/api/types.ts';
import { INSTANCE_HOSTS, type InstanceSet } from '../../../../test/support/ha/instance-set.ts';
import type { KafkaCluster } from '../../../../test/support/kafka/cluster.ts';
import { waitFor } from '../../../../test/support/wait-for.ts';
import type { CaseRun } from '../case-run.ts';
import type { Deployment } from '../headgate-faults.ts';
import type { Revocation } from '../observation.ts';
import { findBroker, strikeBroker } from './broker-events.ts';
import { type Aim, type EventKind, type Lane, nameOf, type OverlappingEvent } from './events.ts';
import type { Fleet } from './fleet.ts';
import { findHosts, strikeHeadgate, watchShard } from './headgate-events.ts';

/** The diagnosis remembers a failing instance for ten minutes. */
const HEALTH_WAIT = { timeoutMs: 660_000, pause: () => sleep(2000) };
/** An aimed fault that has seen no revocation for this long strikes all the same. */
const AIM_MS_MAX = 30_000;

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
  const runner = new EventRunner(stage);
  const results = await Promise.allSettled(
    lanes.map(async (lane) => {
      for (const event of lane) {
        await sleep(event.afterMs);
        await runner.run(event).catch((cause: unknown) => {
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
type Operation = Pick<OverlappingEvent<'operation'>, 'action' | 'choice'>;
/** Begins a fault whose subject is known, or follows from the names of the JVMs that it is aimed at. */
type Strike = (jvms: readonly string[]) => Promise<void>;

class EventRunner {
  readonly #stage: Stage;
  /** Settles when the last operation has ended. Operations run one at a time, whichever lane starts them. */
  #operations: Promise<unknown> = Promise.resolve();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  async run(event: OverlappingEvent): Promise<void> {
    if (event.part === 'operation') return this.#inTurn(() => this.#operate(event));
    const { runs } = this.#stage;
    const run = runs[(event.aim?.group ?? event.choice) % runs.length] as CaseRun;
    if (event.aim !== undefined) return this.#runAimed(event, event.aim, run);
    return (await this.#prepare(event, run))([]);
  }

  async #runAimed(event: Fault, aim: Aim, run: CaseRun): Promise<void> {
    const { id } = run.spec;
    let struck: Promise<void> | undefined;
    await this.#inTurn(async () => {
      const strike = await this.#prepare(event, run);
      const aimed = nextRevocation(run);
      struck = aimed.then((revocation) => {
        const { name, tasks = [] } = revocation ?? {};
        const receivers = tasks
          .flatMap((task) => run.view.replicasOf(task))
          .filter((other) => other !== name);
        const names = aim.jvm === 'holder' ? [name ?? ''] : receivers;
        return strike(names.map((each) => each.slice(id.length + 1)));
      });
      // A failure is reported below, and must not end the process as an unhandled rejection first.
      struck.catch(() => {});
      const hasTasks = (jvm: string): boolean => run.view.tasksOn(`${id}-${jvm}`).length > 0;
      await Promise.all([
        aimed,
        this.#operate({ action: aim.operation, choice: event.choice }, hasTasks),
      ]);
    });
    await struck;
  }

  /** Finds the broker or the Headgate instances to strike beforehand, because that can take seconds. */
  async #prepare(event: Fault, run: CaseRun): Promise<Strike> {
    const { cluster, deployment, fleet } = this.#stage;
    const { id } = run.spec;
    if (event.part === 'jvm')
      return (jvms) => this.#noted(event, (begin) => fleet.strike(event, begin, jvms));
    if (event.part === 'broker') {
      const broker = await findBroker(cluster, event, id);
      return () =>
        this.#noted(event, (begin) => {
          begin(`${broker}`);
          return strikeBroker(cluster, event, broker);
        });
    }
    const hosts = await findHosts(deployment.instances, event, id);
    return () =>
      this.#noted(event, async (begin) => {
        const faultAt = begin(hosts.join());
        const fault = strikeHeadgate(deployment, event, hosts, fleet);
        if (event.aim && (await watchShard(deployment.instances, id, hosts.join(), fault)))
          run.record({ type: 'shardMoved', at: Date.now(), faultAt });
        await fault;
      });
  }

  #operate({ action, choice }: Operation, hasTasks?: (jvm: string) => boolean): Promise<void> {
    const { deployment, fleet } = this.#stage;
    const { instances } = deployment;
    return this.#noted({ part: 'operation', action }, (begin) => {
      begin('');
      const admin = instances.adminAddress(instances.hosts[0] ?? INSTANCE_HOSTS[0]);
      return fleet.operate({ action, choice }, admin, hasTasks);
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const result = this.#operations.then(work);
    this.#operations = result.catch(() => {});
    return result;
  }

  /** Records the start and the end of an event in every run. `begin` returns the time of the start. */
  async #noted(
    event: EventKind & { readonly aim?: Aim },
    work: (begin: (subject: string) => number) => Promise<void>,
  ): Promise<void> {
    const fields = { kind: nameOf(event), ...(event.aim && { isAimed: true }) };
    let subject = '';
    const note = (type: 'eventBegins' | 'eventEnds'): number => {
      const at = Date.now();
      for (const run of this.#stage.runs) run.record({ type, at, subject, ...fields });
      return at;
    };
    await work((struck) => {
      subject = struck;
      return note('eventBegins');
    });
    note('eventEnds');
  }
}

async function nextRevocation(run: CaseRun): Promise<Revocation | undefined> {
  const revocation = new Promise<Revocation>((resolve) => {
    run.onRevocation = resolve;
  });
  return Promise.race([revocation, sleep(AIM_MS_MAX, undefined, { ref: false })]);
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
