/** Follows "Kafka's own streams coordinator" of docs/migration.md, there and back, under exactly-once. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import {
  DirectApplication,
  EXACTLY_ONCE,
  SLOW_FEED,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { KafkaTools, type ToolName } from '../../support/kafka/kafka-tools.ts';
import { projectRoot } from '../../support/oracle.ts';
import { waitFor } from '../../support/wait-for.ts';
import { WAIT } from './rollout.ts';
import { useCluster } from './use-cluster.ts';

const ID = 'orders';
const INSTANCES = ['a', 'b'];
const STANDBY = 'streams.num.standby.replicas=1';
/** The wait of the way back, in which the placeholder leaves. */
const RELEASE_MS = 20_000;

extendedSuite("a full stop from Kafka's own streams coordinator", function () {
  this.timeout(600_000);
  const cluster = useCluster('4.4.0', '4.4.0');
  let gateway: MeteredGateway;
  let tools: KafkaTools;

  before(async () => {
    gateway = await MeteredGateway.open(cluster().folder, ['--upstream', cluster().brokers]);
    tools = new KafkaTools();
  });

  after(async () => {
    tools?.close();
    await gateway?.close();
  });

  async function kafka(tool: ToolName, args: string): Promise<string> {
    const { code, output } = await tools.run(tool, args.split(' '));
    expect(code, output).to.equal(0);
    return output;
  }

  async function groups(...args: readonly string[]): Promise<string> {
    const command = new HeadgateProcess(['groups', ...args]);
    expect(await command.exited, command.err.join('\n')).to.equal(0);
    return command.out.join('\n');
  }

  it('keeps the output exact, the state and the standbys, although an instance starts too early', async () => {
    const { brokers, folder, client } = cluster();
    const app = new DirectApplication(ID, cluster(), gateway, {
      ...SLOW_FEED,
      config: EXACTLY_ONCE,
    });
    const start = (config: object) =>
      Promise.all(
        INSTANCES.map((name) => app.start(name, { stateDir: join(folder, name), config })),
      );
    const runOnKafka = async () => {
      await start({ ...withoutLibrary(brokers), 'group.protocol': 'streams' });
      let members = '';
      const hasStandbys = async () => {
        const describe = `--bootstrap-server ${brokers} --describe --group ${ID} --members`;
        members = (await tools.run('kafka-streams-groups', describe.split(' '))).output;
        return members.match(/ACTIVE: *0:\[\d\]; *STANDBY: *0:\[\d\];/g)?.length === 2;
      };
      await waitFor('a standby of each task', hasStandbys, { ...WAIT, details: () => members });
      await app.progresses();
    };
    const stopAll = async () => {
      await Promise.all(INSTANCES.map((name) => app.close(name)));
      const isEmpty = async () =>
        /^orders .*Empty/m.test(await groups('list', '--all', '--bootstrap', gateway.bootstrap));
      await waitFor('the group to be empty', isEmpty, { ...WAIT, pause: () => sleep(3_000) });
    };
    const alter = `--bootstrap-server ${brokers} --alter --entity-type groups --entity-name ${ID}`;

    await app.createTopics();
    await app.feed(4);
    await kafka('kafka-configs', `${alter} --add-config ${STANDBY}`);
    await runOnKafka();
    const linesBefore = client.lines.length;

    const manual = readFileSync(join(projectRoot, 'docs/migration.md'), 'utf8');
    const [, listing = ''] = /^kafka-configs\.sh (.*)$/m.exec(manual) ?? expect.fail();
    const configs = await kafka('kafka-configs', listing.replace('broker1:9092', brokers));
    expect(configs).to.include(STANDBY).and.include('streams.session.timeout.ms=45000');
    await groups('config', ID, '--set', STANDBY, '--bootstrap', gateway.bootstrap);

    const expectTasksKept = app.watchTasks(...INSTANCES);
    await app.start('early');
    const failure = await waitFor('its failure', () => app.events('uncaught')[0], WAIT);
    expect(JSON.stringify(failure)).to.include('must stop all its instances first');
    expect(client.log.join('\n')).to.include('must stop all its instances first');
    await app.close('early');
    await app.progresses();
    expectTasksKept();

    await stopAll();
    await start({});
    await app.settled(2);
    await app.group(
      'a standby of each task',
      ({ members }) => new Set(members.flatMap(({ assigned }) => assigned.standby)).size === 2,
    );
    await app.progresses();

    expect(await groups('migration', ID, '--admin', gateway.admin)).not.to.include('Warning');
    await stopAll();
    await sleep(RELEASE_MS);
    await kafka('kafka-configs', `${alter} --add-config ${STANDBY}`);
    await runOnKafka();

    await app.expectExactOutput();
    const restorations = client.lines
      .slice(linesBefore)
      .filter(({ event, from, to = 0 }) => event === 'restore-start' && from === 0 && to > 0);
    expect(restorations, 'the restorations from the start').to.deep.equal([]);
    expect(app.events('uncaught')).to.deep.equal([failure]);
    await app.stop();
  });
});
