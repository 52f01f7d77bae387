/** Follows "A full stop" of docs/migration.md, and its way back, under exactly-once. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { MemberView } from '../../../src/admin/views.ts';
import {
  DirectApplication,
  EXACTLY_ONCE,
  SLOW_FEED,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { CLIENT_DEFAULTS, type Instance } from '../../support/kafka/deployment.ts';
import { JavaProgram } from '../../support/kafka/java-program.ts';
import { waitFor } from '../../support/wait-for.ts';
import { WAIT } from './rollout.ts';
import { useCluster } from './use-cluster.ts';

const CLASSIC_VERSIONS = ['4.4.0', '3.9.2'];
const INSTANCES = ['a', 'b'];
const PROPERTIES = { ...EXACTLY_ONCE, 'num.standby.replicas': 1 };
/** The wait of the way back, in which the placeholder leaves. */
const RELEASE_MS = 20_000;

const standbysOf = ({ assigned }: MemberView) => assigned.standby;
const hasActiveTasks = ({ threads }: Instance['lines'][number]) =>
  threads?.some(({ state, active }) => state === 'RUNNING' && active.length > 0);

extendedSuite('a full stop into direct mode, with default settings', function () {
  this.timeout(600_000);
  const cluster = useCluster('4.4.0', '4.4.0');
  let gateway: MeteredGateway;
  const classicInstances: Instance[] = [];

  before(async () => {
    gateway = await MeteredGateway.open(cluster().folder, ['--upstream', cluster().brokers]);
  });

  after(async () => {
    await Promise.all(classicInstances.map((instance) => instance.kill()));
    await gateway?.close();
  });

  async function groups(...args: readonly string[]): Promise<string> {
    const command = new HeadgateProcess(['groups', ...args]);
    expect(await command.exited, command.err.join('\n')).to.equal(0);
    return command.out.join('\n');
  }

  async function untilEmpty(id: string): Promise<void> {
    let list = '';
    const isEmpty = async () => {
      list = await groups('list', '--all', '--bootstrap', gateway.bootstrap);
      return new RegExp(`^${id} .*Empty`, 'm').test(list);
    };
    await waitFor(`${id} to be empty`, isEmpty, {
      ...WAIT,
      pause: () => sleep(3_000),
      details: () => list,
    });
  }

  async function migrate(version: string): Promise<void> {
    const id = `from-${version.replaceAll('.', '')}`;
    const { brokers, folder, client } = cluster();
    const options = { ...SLOW_FEED, shape: 'count', config: PROPERTIES };
    const app = new DirectApplication(id, cluster(), gateway, options);
    const stateDirOf = (name: string, disk = 'kept') => join(folder, `${id}-${disk}-${name}`);
    async function runClassic(disk?: string): Promise<readonly Instance[]> {
      const instances = INSTANCES.map((name): Instance => {
        const settings = {
          ...{ bootstrap: brokers, applicationId: id, protocol: 'classic', shape: 'count' },
          ...{ in: app.input, out: app.output, stateDir: stateDirOf(name, disk) },
          config: { ...CLIENT_DEFAULTS, ...PROPERTIES, 'statestore.cache.max.bytes': 0 },
        };
        return new JavaProgram({ name: 'StreamsApp', version }, JSON.stringify(settings));
      });
      classicInstances.push(...instances);
      for (const instance of instances)
        await instance.waitFor('its tasks', () => instance.lines.some(hasActiveTasks));
      await app.progresses();
      return instances;
    }
    async function close(instances: readonly Instance[]): Promise<void> {
      for (const instance of instances) instance.send('close');
      await Promise.all(instances.map((instance) => instance.exited()));
    }

    await app.createTopics();
    await app.feed(4);
    const classic = await runClassic();

    const lineCounts = classic.map(({ lines }) => lines.length);
    await app.start('early');
    const isWarning = (line: string) =>
      /WARN io.headgate/.test(line) && line.includes(`${id}-early`);
    console.log(`      ${await waitFor('the warning', () => client.log.find(isWarning), WAIT)}`);
    await app.progresses();
    const events = classic.flatMap(({ lines }, index) => lines.slice(lineCounts[index]));
    expect(events.filter(({ event }) => event === 'state' || event === 'tasks')).to.deep.equal([]);

    await close(classic);
    await app.settled(1);
    await Promise.all(INSTANCES.map((name) => app.start(name, { stateDir: stateDirOf(name) })));
    await app.close('early');
    const { members } = await app.settled(2);
    expect(members.map(({ isDirect }) => isDirect)).to.deep.equal([true, true]);
    await app.group('two standbys', (group) => group.members.flatMap(standbysOf).length === 2);
    await app.progresses();

    expect(await groups('migration', id, '--admin', gateway.admin)).not.to.include('Warning');
    await Promise.all(INSTANCES.map((name) => app.close(name)));
    await untilEmpty(id);
    await sleep(RELEASE_MS);
    const returned = await runClassic(version === '4.4.0' ? 'kept' : 'empty');

    // This time, no instance starts before the group is empty.
    await close(returned);
    await untilEmpty(id);
    await app.start('c');
    await app.progresses();
    await app.expectExactOutput();
    const lines = [...classic, ...returned].flatMap((instance) => instance.lines);
    const deaths = lines.filter(({ event }) => event === 'uncaught');
    expect([...deaths, ...app.events('uncaught')]).to.deep.equal([]);
    await app.stop();
  }

  it(`gives exact output from Kafka Streams ${CLASSIC_VERSIONS.join(' and ')} and back, although an instance starts too early`, () =>
    Promise.all(CLASSIC_VERSIONS.map(migrate)));
});
