/** Scenarios in which a member is removed while it has an open transaction. */

import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { transactionalIdOf } from '../../machines/model/stream-thread.ts';
import {
  type Cluster,
  DirectApplication,
  EXACTLY_ONCE,
  type Options,
  startDirectClient,
  withoutLibrary,
} from '../support/direct/direct-application.ts';
import { ONE_STANDBY } from '../support/direct/faults.ts';
import { MeteredGateway } from '../support/direct/metered-gateway.ts';
import { readJournal } from '../support/kafka/lag-api.ts';
import type { LoadClient } from '../support/kafka/load-client.ts';
import { fetchWithToken } from '../support/security/admin-token.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';
import type { Scenario } from './direct/scenarios.ts';

const WAIT = { timeoutMs: 180_000, pause: () => sleep(200) };
/** No wait of a scenario is this long, so only an abort lets the output continue. */
const NO_EXPIRY_MS = 900_000;
/** A transaction stays open for long enough to be seen, and to look abandoned. */
const SLOW_COMMITS = { 'commit.interval.ms': 5_000 };
const YOUNG_TRANSACTION_MS = 3_000;

type Mode = 'gateway' | 'direct';

/** The application has a repartition topic. */
export function exactlyOnce(timeoutMs = NO_EXPIRY_MS): Options {
  const timeout = { 'producer.transaction.timeout.ms': timeoutMs };
  return { shape: 'count', config: { ...EXACTLY_ONCE, ...SLOW_COMMITS, ...timeout } };
}

const behindProxy = ({ folder, brokers }: Cluster) =>
  MeteredGateway.behindProxy(folder, brokers, ONE_STANDBY);

/** The APIs that Headgate has used for itself. The gateway must be behind a proxy. */
function ownApis({ upstream }: MeteredGateway): readonly string[] {
  return upstream.traffic('headgate').flatMap(({ apis }) => apis);
}

async function journalOf({ id }: DirectApplication, { admin }: MeteredGateway): Promise<string[]> {
  const entries = await readJournal(admin, id);
  return entries.filter(({ cause }) => cause === 'open transaction').flatMap((e) => e.because);
}

/** Returns the outcome of each attempt so far. */
async function outcomesOf({ admin }: MeteredGateway): Promise<string[]> {
  const text = await (await fetchWithToken(`http://${admin}/metrics`)).text();
  return [
    ...text.matchAll(/^headgate_transaction_aborts_total\{outcome="(\w+)"\} (\d+)/gm),
  ].flatMap(([, outcome = '', count]) => new Array<string>(Number(count)).fill(outcome));
}

export function awaitOutcomes(gateway: MeteredGateway): Promise<string[]> {
  const poll = async () => {
    const outcomes = await outcomesOf(gateway);
    return outcomes.length > 0 && outcomes;
  };
  return waitFor('an attempt to abort', poll, WAIT);
}

/** Opens a connection with all rights to the only broker. */
type Connect = () => Promise<WireClient>;
const plainConnect =
  ({ brokers }: Cluster): Connect =>
  () =>
    WireClient.connect(Number(brokers.split(':')[1]));

/** Instance `a` of an application, with one state directory and a JVM of its own for each run. */
export class Victim {
  readonly #app: DirectApplication;
  readonly #gateway: MeteredGateway;
  readonly #mode: Mode;
  readonly #options: Options;
  readonly #jvms: LoadClient[] = [];
  #run: DirectApplication | undefined;

  constructor(app: DirectApplication, gateway: MeteredGateway, mode: Mode, options: Options) {
    this.#app = app;
    this.#gateway = gateway;
    this.#mode = mode;
    this.#options = { ...options, stateDir: mkdtempSync(join(app.cluster.folder, 'victim-')) };
  }

  /** Runs `work` once the victim has a stateful task, whose standby is on instance `b`. */
  async runBesideSurvivor(work: () => Promise<void>): Promise<void> {
    const app = this.#app;
    try {
      await app.createTopics();
      await app.feed(4);
      await this.start();
      await app.settled(1);
      await app.start('b', this.#overrides);
      await app.group('a standby of the victim', ({ state, members, pending }) => {
        const [a, b] = ['a', 'b'].map(
          (name) =>
            members.find(({ clientId }) => clientId.startsWith(`${app.id}-${name}-`))?.assigned,
        );
        const hasStandby = a?.active.some((task) => b?.standby.includes(task)) === true;
        return state === 'Stable' && pending.staged.length === 0 && hasStandby;
      });
      await app.progresses();
      await work();
      await app.expectExactOutput();
      expect(this.#run?.events('uncaught')).to.deep.equal([]);
    } catch (error) {
      console.log(this.problems().join('\n'));
      throw error;
    } finally {
      await Promise.all(this.#jvms.map((jvm) => jvm.kill()));
    }
  }

  async start(config: object = {}): Promise<void> {
    const { id, cluster } = this.#app;
    const client = startDirectClient(cluster.brokers);
    this.#jvms.push(client);
    this.#run = new DirectApplication(id, { ...cluster, client }, this.#gateway, this.#options);
    await this.#run.start('a', { config: { ...this.#overrides.config, ...config } });
  }

  /** The errors and last warnings of the current run. */
  problems(): readonly string[] {
    return this.#run?.problems() ?? [];
  }

  signal(signal: NodeJS.Signals): void {
    this.#jvms.at(-1)?.signal(signal);
  }

  async kill(): Promise<void> {
    await this.#jvms.at(-1)?.kill();
  }

  /** Stops the JVM early in a transaction, and so not in the middle of a commit. */
  async freezeInTransaction(connect = plainConnect(this.#app.cluster)): Promise<void> {
    await awaitTransaction(this.#app, Date.now(), connect);
    this.signal('SIGSTOP');
  }

  get #overrides(): Options {
    return this.#mode === 'gateway' ? { config: withoutLibrary(this.#gateway.bootstrap) } : {};
  }
}

/** Waits until instance `a` is early in a transaction that began after `sinceMs`. */
async function awaitTransaction(
  app: DirectApplication,
  sinceMs: number,
  connect = plainConnect(app.cluster),
): Promise<void> {
  const { members } = await app.group('its members', () => true);
  const member = members.find(({ clientId }) => clientId.startsWith(`${app.id}-a-`));
  const id = (member && transactionalIdOf(app.id, member)) ?? expect.fail('No member of a');
  const broker = await connect();
  const poll = async () => {
    const response = await broker.call('DescribeTransactions', 0, { transactionalIds: [id] });
    return response.transactionStates.some(
      ({ transactionState, transactionStartTimeMs }) =>
        transactionState === 'Ongoing' &&
        Number(transactionStartTimeMs) > Math.max(sinceMs, Date.now() - YOUNG_TRANSACTION_MS),
    );
  };
  await waitFor(`a transaction of ${id}`, poll, WAIT).finally(() => broker.destroy());
}

export function killed(id: string, mode: Mode, connect?: Connect): Scenario {
  const options = exactlyOnce();
  return {
    id,
    title: `aborts the transaction of a killed instance in ${mode} mode`,
    options,
    flags: ONE_STANDBY,
    run(app, gateway) {
      const victim = new Victim(app, gateway, mode, options);
      return victim.runBesideSurvivor(async () => {
        await victim.freezeInTransaction(connect);
        await victim.kill();
        expect(await awaitOutcomes(gateway)).to.deep.equal(['aborted']);
        await app.progresses();
        expect((await journalOf(app, gateway)).join()).to.match(/^The open transaction .* aborted/);
      });
    },
  };
}

/** The broker's timeout, here the default of Kafka Streams, ends the transaction. */
export function leftToTimeout(id: string, outcome: 'denied' | 'unsupported'): Scenario {
  const options = { shape: 'count', config: EXACTLY_ONCE };
  return {
    id,
    title: `leaves the transaction to its timeout if the abort is ${outcome}`,
    options,
    flags: ONE_STANDBY,
    run(app, gateway) {
      const victim = new Victim(app, gateway, 'gateway', options);
      return victim.runBesideSurvivor(async () => {
        await victim.kill();
        expect(await awaitOutcomes(gateway)).to.deep.equal([outcome]);
        await app.progresses();
        const acl = `WRITE on the transactional ids with the prefix "${id}-"`;
        expect((await journalOf(app, gateway)).map((line) => line.endsWith(acl))).to.deep.equal(
          outcome === 'denied' ? [true] : [],
        );
        expect(gateway.log.filter((line) => line.includes('Cannot abort'))).to.have.length(1);
      });
    },
  };
}

export const FROZEN: Scenario = {
  id: 'crash-frozen',
  title: 'lets a frozen instance rejoin after its transaction was aborted',
  options: exactlyOnce(),
  flags: ONE_STANDBY,
  run(app, gateway) {
    const victim = new Victim(app, gateway, 'gateway', exactlyOnce());
    return victim.runBesideSurvivor(async () => {
      await victim.freezeInTransaction();
      expect(await awaitOutcomes(gateway)).to.deep.equal(['aborted']);
      await app.progresses();
      victim.signal('SIGCONT');
      await app.settled(2);
      await awaitTransaction(app, Date.now());
    });
  },
};

/** The member goes on working until it notices, so it may also end its transaction by itself. */
export function cutOff(id: string, commitIntervalMs: number): Scenario {
  const { config, ...options } = exactlyOnce();
  return {
    id,
    title: `lets an instance that commits every ${commitIntervalMs} ms rejoin after it was cut off from Headgate`,
    options: { ...options, config: { ...config, 'commit.interval.ms': commitIntervalMs } },
    flags: ONE_STANDBY,
    async run(app, gateway) {
      await app.run('a', 'b');
      await app.borrows('a', 'b');
      await awaitTransaction(app, Date.now());
      gateway.meter.cutOff(`${id}-a-`);
      const outcomes = await awaitOutcomes(gateway);
      expect(outcomes.join()).to.be.oneOf(['aborted', 'not_open', 'in_use']);
      await app.progresses();
      gateway.meter.restore();
      await app.settled(2);
      await awaitTransaction(app, Date.now());
      await app.expectExactOutput();
    },
  };
}

export const RESTARTED_WITH_TASK: Scenario = {
  id: 'crash-successor',
  title: 'spares the transaction of a restarted process, although the description is delayed',
  options: exactlyOnce(),
  open: behindProxy,
  run(app, gateway) {
    const victim = new Victim(app, gateway, 'gateway', exactlyOnce());
    return victim.runBesideSurvivor(async () => {
      gateway.upstream.holdAt('DescribeTransactions');
      await victim.freezeInTransaction();
      await victim.kill();
      const restartedAtMs = Date.now();
      await victim.start();
      await waitFor(
        'the description',
        () => ownApis(gateway).includes('DescribeTransactions'),
        WAIT,
      );
      await awaitTransaction(app, restartedAtMs);
      gateway.upstream.release();
      expect(await awaitOutcomes(gateway)).to.deep.equal(['in_use']);
      expect(ownApis(gateway)).to.not.include('InitProducerId');
    });
  },
};

const ONE_TASK = { ...exactlyOnce(), shape: 'keyed', tasks: 1 };

export const RESTARTED_WITHOUT_TASK: Scenario = {
  id: 'crash-idle-successor',
  title: 'aborts the old transaction of a restarted process while it has no task',
  options: ONE_TASK,
  open: behindProxy,
  run(app, gateway) {
    const victim = new Victim(app, gateway, 'gateway', ONE_TASK);
    return victim.runBesideSurvivor(async () => {
      gateway.upstream.holdAt('DescribeTransactions');
      await victim.freezeInTransaction();
      await victim.kill();
      await victim.start();
      await waitFor(
        'the description',
        () => ownApis(gateway).includes('DescribeTransactions'),
        WAIT,
      );
      // The task runs on its standby at first, even if the target gives it back after a warm-up.
      const isOnStandby = async () => (await app.partitionsOf('b')).length === 1;
      await waitFor('the takeover', isOnStandby, { ...WAIT, pause: () => sleep(100) });
      const { members } = await app.group('its members', () => true);
      expect(members, 'the successor and the survivor').to.have.length(2);
      gateway.upstream.release();
      expect(await awaitOutcomes(gateway)).to.deep.equal(['aborted']);
    });
  },
};

export const LEAVE: Scenario = {
  id: 'crash-leave',
  title: 'sends no request for a member that leaves',
  options: exactlyOnce(),
  open: behindProxy,
  async run(app, gateway) {
    await app.run('a', 'b');
    await app.close('a');
    await app.settled(1);
    await app.expectExactOutput();
    expect(await outcomesOf(gateway)).to.deep.equal([]);
    expect(ownApis(gateway)).to.not.include('InitProducerId');
  },
};

export function atLeastOnce(id: string, hasTransactions: boolean): Scenario {
  return {
    id,
    title: `changes nothing for an at-least-once application in a cluster ${hasTransactions ? 'with' : 'without'} transactions`,
    options: {},
    open: behindProxy,
    async run(app, gateway) {
      const set = { 'streams.disconnect.timeout.ms': 10_000 };
      await app.cluster.client.call('setGroupConfig', {
        bootstrap: gateway.bootstrap,
        group: id,
        set,
      });
      await app.run('a', 'b');
      gateway.meter.cutOff(`${id}-a-`);
      expect(await awaitOutcomes(gateway)).to.deep.equal(['not_open']);
      gateway.meter.restore();
      expect(ownApis(gateway)).to.not.include('InitProducerId');
      const broker = await plainConnect(app.cluster)();
      const { topics } = await broker
        .call('Metadata', 9, { topics: null })
        .finally(() => broker.destroy());
      expect(topics.some(({ name }) => name === '__transaction_state')).to.equal(hasTransactions);
    },
  };
}
