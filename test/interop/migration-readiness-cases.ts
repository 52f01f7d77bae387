import { join } from 'node:path';
import { expect } from 'chai';
import { JavaProgram } from '../support/kafka/java-program.ts';
import type { AuditedGateway } from '../support/migration/audited-gateway.ts';
import { MigrationOperator } from '../support/migration/scripted-group.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

type Line = {
  readonly id?: number;
  readonly event?: string;
  readonly result?: unknown;
  readonly threads?: readonly { readonly state: string; readonly active: readonly string[] }[];
};

const runningTasks = ({ lines }: JavaProgram<Line>): number =>
  (lines.findLast(({ event }) => event === 'tasks')?.threads ?? []).flatMap(({ state, active }) =>
    state === 'RUNNING' ? active : [],
  ).length;

/** Declares the tests of applications whose topics or connections could prevent a migration. */
export function migrationReadinessCases(
  gateway: () => AuditedGateway,
  cluster: () => string,
): void {
  const programs: JavaProgram<Line>[] = [];
  const launch = (...args: [string, ...string[]]): JavaProgram<Line> => {
    const program = new JavaProgram<Line>(...args);
    programs.push(program);
    return program;
  };
  const address = (): string => `127.0.0.1:${gateway().port}`;
  const onlyConsumerViaGateway = () => ({
    bootstrap: cluster(),
    config: { 'main.consumer.bootstrap.servers': address() },
  });
  const inFolder = (work: (folder: string) => Promise<void>) =>
    inTemporaryFolder(async (folder) => {
      try {
        await work(folder);
      } finally {
        await Promise.all(programs.splice(0).map((program) => program.kill()));
      }
    });

  function loadClient(): (op: string, fields: object) => Promise<unknown> {
    const client = launch('LoadClient', cluster());
    let nextId = 0;
    return async (op, fields) => {
      const id = ++nextId;
      client.send(JSON.stringify({ id, op, ...fields }));
      const line = await client.waitFor(op, () => client.lines.find((other) => other.id === id));
      expect(line).not.to.have.property('failure');
      return line.result;
    };
  }

  it('migrates foreign-key joins whose repartition topic is narrower than its widest input', () =>
    inFolder(async (folder) => {
      const call = loadClient();
      await call('createTopics', { topics: { a: 1, b: 1, c: 3, out: 1 } });
      const start = (protocol: string) => {
        const options = { applicationId: 'chain', shape: 'fkchain', guarantee: 'exactly_once_v2' };
        const instance = {
          protocol,
          clientId: protocol,
          bootstrap: address(),
          stateDir: join(folder, protocol),
        };
        return launch('StreamsApp', JSON.stringify({ ...options, ...instance }));
      };
      let rows = 0;
      const expectCounted = async (keyPrefix: string): Promise<void> => {
        await call('produce', { topic: 'a', count: 10, keyPrefix });
        rows += 10;
        const digest = await call('digest', {
          topic: 'out',
          atLeast: rows,
          brief: true,
          timeoutMs: 90_000,
        });
        expect(digest).to.include({ records: rows, keys: 1, broken: 0 });
      };
      const operator = new MigrationOperator(gateway(), 'chain');
      const classic = start('classic');
      await expectCounted('before');
      await operator.reach('Upstream');

      const streams = start('streams');
      await streams.waitFor('a task', () => runningTasks(streams) > 0);
      await operator.reach('Hosted');
      await expectCounted('during');
      classic.send('close-leave');
      await classic.waitFor('its exit', () =>
        classic.lines.some(({ event }) => event === 'closed'),
      );
      await expectCounted('after');

      const direct = await WireClient.connect(Number(cluster().split(':')[1]));
      const { topics } = await direct
        .call('Metadata', 9, { topics: [{ name: 'chain-totals-repartition' }] })
        .finally(() => direct.destroy());
      expect(topics[0]?.partitions).to.have.length(1);
      expect((await operator.status())?.warnings.join()).to.include('chain-totals-repartition');
      expect(gateway().report).not.to.include('A migration is blocked');
    }));

  it('finds no blocker for an idle exactly-once application', () =>
    inFolder(async (stateDir) => {
      await loadClient()('createTopics', { topics: { quiet: 2 } });
      const options = {
        applicationId: 'idle',
        protocol: 'classic',
        guarantee: 'exactly_once_v2',
        in: 'quiet',
      };
      const app = launch(
        'StreamsApp',
        JSON.stringify({ ...options, stateDir, bootstrap: address() }),
      );
      await app.waitFor('its tasks', () => runningTasks(app) === 2);
      expect(await new MigrationOperator(gateway(), 'idle').status()).to.deep.include({
        phase: 'Upstream',
        blockers: [],
      });
    }));

  it('leaves an application whose producer bypasses the gateway running until it is fixed', async () => {
    const app = await gateway().deploy({
      groupId: 'split',
      cluster: cluster(),
      shape: 'keyed',
      guarantee: 'exactly_once_v2',
      instances: { a: { instanceId: 'a' } },
    });
    const operator = new MigrationOperator(gateway(), app.groupId);
    app.start('a', 'classic', onlyConsumerViaGateway());
    await app.settled();
    await operator.until('the blocker', async () =>
      (await operator.status())?.blockers.some(({ kind }) => kind === 'directCommits'),
    );
    app.start('b', 'streams');
    await operator.until('the reason', () =>
      /a-classic.* commits its offsets without the gateway/.test(app.audit.streamsError),
    );
    expect((await operator.status())?.phase).to.equal('Upstream');

    await app.stop('a');
    app.start('a', 'classic');
    await app.settled();
    await operator.reach('Hosted');
    const { actual, expected } = await app.finish();
    expect(actual).to.deep.equal(expected);
  });
}
