/** Scenarios in which an instance leaves while Headgate answers heartbeats, but fails otherwise. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { becomeBorrowers, hasStandbys, ONE_STANDBY } from '../../support/direct/faults.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { freePorts } from '../../support/oracle.ts';
import { waitFor } from '../../support/wait-for.ts';
import { EOS, type Scenario } from './scenarios.ts';

/** This outlasts the 45 s after which a member that cannot commit fences itself. */
const CUT_MS = 55_000;
/** This outlasts the heartbeat interval, but not the 6 s after which the library reconnects. */
const NEXT_HEARTBEAT_MS = 5_500;
/** The broker aborts such a transaction if its commit waits for the whole request timeout. */
const SHORTER_TRANSACTIONS = {
  config: { ...EOS.config, 'producer.transaction.timeout.ms': 20_000 },
};

function refusedConnections(
  id: string,
  names: readonly string[],
  what: string,
  options: Scenario['options'],
): Scenario {
  return {
    id,
    title: `moves a task of ${what} while Headgate refuses new connections`,
    options: { ...options, tasks: names.length },
    async run(app, gateway) {
      const [leaver = '', ...others] = names;
      await app.run(...names);
      await becomeBorrowers(app, gateway, ...names);
      const identity = await app.identity();
      const expectTasksKept = app.watchTasks(...others);
      gateway.meter.refuseConnections();
      await app.close(leaver);
      await app.settled(others.length);
      await app.progresses();
      expect(await app.identity(), 'the identity after the move').not.to.equal(identity);
      await app.borrows(...others);
      await app.expectExactOutput();
      expectTasksKept();
      gateway.meter.restore();
    },
  };
}

function withoutBrokers(id: string, what: string, options: Scenario['options']): Scenario {
  return {
    id,
    title: `keeps the remaining tasks of ${what} running while Headgate cannot reach the brokers`,
    options: { ...options, tasks: 3, outputByTask: true },
    open: ({ folder, brokers }) => MeteredGateway.behindProxy(folder, brokers, ONE_STANDBY),
    async run(app, gateway) {
      await app.run('a', 'b', 'c');
      await hasStandbys(app);
      await becomeBorrowers(app, gateway, 'a', 'b', 'c');
      const kept = await app.partitionsOf('a', 'b');
      expect(kept).to.have.length(2);
      const identity = await app.identity();
      const expectTasksKept = app.watchTasks('a', 'b');
      gateway.upstream.cutOff('');
      await app.close('c');
      await sleep(CUT_MS);
      expectTasksKept();
      await app.progresses(kept);
      expect(await app.identity(), 'the identity during the cut').to.equal(identity);
      gateway.upstream.restore();
      await app.settled(2);
      await app.progresses();
      await app.expectExactOutput();
      expectTasksKept();
    },
  };
}

/** Cuts everything off from the broker, and then makes one member look up its coordinator. */
export function brokerOutage(id: string, title: string): Scenario {
  return {
    id,
    title,
    options: {},
    open: ({ folder, brokers }) => MeteredGateway.behindProxy(folder, brokers, []),
    async run(app, gateway) {
      const { meter, upstream, proxiedBroker } = gateway;
      await app.createTopics();
      const config = { 'bootstrap.servers': proxiedBroker };
      await Promise.all(['a', 'b'].map((name) => app.start(name, { config })));
      await app.settled(2);
      await becomeBorrowers(app, gateway, 'a', 'b');
      const { groupEpoch } = await app.settled(2);
      upstream.cutOff('');
      // The consumer forgets its coordinator only if a request is in flight when the connection ends.
      meter.holdAt('StreamsGroupHeartbeat');
      await sleep(NEXT_HEARTBEAT_MS);
      meter.cutOff(`${app.id}-b-`);
      meter.restore();
      meter.release();
      await sleep(CUT_MS);
      upstream.restore();
      await app.feed(4);
      await app.progresses();
      expect((await app.settled(2)).groupEpoch, 'the group epoch').to.equal(groupEpoch);
      await app.expectExactOutput();
    },
  };
}

const INSTANCE_WITHOUT_BROKERS: Scenario = {
  id: 'brokerless',
  title: 'moves the task of an at-least-once instance that reaches Headgate, but no broker',
  options: {},
  async run(app, { upstream }) {
    const port = await freePorts(1);
    await upstream.listenForBroker(port, Number(app.cluster.brokers.split(':')[1]));
    await app.createTopics();
    await app.feed(2);
    const config = { 'bootstrap.servers': `127.0.0.1:${port}` };
    await Promise.all([app.start('a'), app.start('b', { config })]);
    await app.settled(2);
    await app.borrows('a', 'b');
    await app.progresses();
    // A write that is in flight would block the thread before its commit, until the delivery timeout.
    await app.feed(0);
    await sleep(1000);
    upstream.cutOff('');
    await app.feed(2);
    await app.settled(1);
    await app.progresses();
    upstream.restore();
    await app.settled(2);
  },
};

/** The thread is busy with a backlog, so it commits before it polls again. */
const DENIED_HEARTBEAT: Scenario = {
  id: 'denied-heartbeat',
  title: 'ends a thread whose heartbeat fails group authorization, although its commit is refused',
  options: { slowMs: 100 },
  expectedDeath: 'GroupAuthorizationException',
  async run(app, { meter }) {
    await app.run('a');
    await app.cluster.client.call('produce', { topic: app.input, count: 1_000, now: true });
    await meter.nextHeartbeat(app.id);
    meter.failNextHeartbeat(ERROR_CODES.GROUP_AUTHORIZATION_FAILED);
    await waitFor('the end of the thread', () => app.events('uncaught').length > 0, {
      timeoutMs: CUT_MS,
    });
  },
};

export const REFUSED = refusedConnections('refused', ['b', 'a'], 'two exactly-once instances', EOS);

export const PARTIAL_OUTAGES: readonly Scenario[] = [
  refusedConnections(
    'refusing-eos',
    ['c', 'a', 'b'],
    'three exactly-once instances',
    SHORTER_TRANSACTIONS,
  ),
  refusedConnections('refusing-alos', ['c', 'a', 'b'], 'three instances with default settings', {}),
  withoutBrokers('no-brokers-eos', 'an exactly-once application', EOS),
  withoutBrokers('no-brokers-alos', 'an at-least-once application', {}),
  brokerOutage('broker-outage', 'keeps its members while no broker is reachable'),
  INSTANCE_WITHOUT_BROKERS,
  DENIED_HEARTBEAT,
];
