import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { AdminClient } from '../../src/client/admin.ts';
import { ClusterClient } from '../../src/client/cluster-client.ts';
import { parseClientOptions } from '../../src/library/client-options.ts';
import { startCoordinator } from '../../src/library/embedded.ts';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { READ_COMMITTED } from '../../src/wire/messages/list-offsets.ts';
import { encodeRecordBatches } from '../../src/wire/record-batch.ts';
import { extendedSuite } from '../support/extended.ts';
import { FakeIo } from '../support/fake-io.ts';
import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { waitFor } from '../support/wait-for.ts';

const HOUR_MS = 3_600_000;

extendedSuite('a reset through a gateway to a real broker', function () {
  this.timeout(180_000);
  const cleanUps: (() => unknown)[] = [];
  const io = new FakeIo();
  let folder: string;
  let bootstrap: string;
  let admin: AdminClient;
  let cluster: ClusterClient;
  let name: string;
  let tests = 0;

  const groups = (line: string) => io.run('groups', ...line.split(' '), '--bootstrap', bootstrap);
  const reset = (flags: string) => groups(`reset-offsets ${name} ${flags}`);
  const commit = (offset: bigint) =>
    admin.commitOffsets(name, [{ topic: name, partition: 0, offset }]);
  const committed = async () => (await admin.committedOffsets(name))[0]?.offset;

  async function expectReset(flags: string, offset: bigint): Promise<void> {
    expect(await reset(`${flags} --execute`), io.errors).to.equal(0);
    expect(await committed(), flags).to.equal(offset);
  }

  async function expectRefusal(flags: string, message: string): Promise<void> {
    const before = await committed();
    for (const mode of ['--dry-run', '--execute']) {
      expect(await reset(`${flags} ${mode}`), flags).to.equal(1);
      expect(io.errors).to.contain(message).and.contain('--to-latest');
    }
    expect(await committed()).to.equal(before);
  }

  const accepted = (what: string, send: () => Promise<number | undefined>) =>
    waitFor(what, async () => (await send()) === ERROR_CODES.NONE || undefined, {
      timeoutMs: 60_000,
    });

  /** Appends records that are an hour old. With a producer, they stay in an open transaction. */
  async function produce(count: number, producer?: { producerId: bigint; producerEpoch: number }) {
    const entries = Array.from({ length: count }, (_, index) => ({
      offset: BigInt(index),
      timestamp: BigInt(Date.now() - HOUR_MS),
      key: null,
      value: null,
      headers: [],
    }));
    const transaction = producer && { ...producer, transactional: true, baseSequence: 0 };
    const records = encodeRecordBatches([{ records: entries, ...transaction }]);
    const body = {
      transactionalId: producer ? name : null,
      acks: -1,
      timeoutMs: 10_000,
      topicData: [{ name, partitionData: [{ index: 0, records }] }],
    };
    await accepted('the records', async () => {
      const connection = await cluster.anyBroker();
      const { responses } = await connection.request('Produce', body, { version: 12 });
      return responses[0]?.partitionResponses[0]?.errorCode;
    });
  }

  before(async function () {
    requireKafka(this);
    folder = mkdtempSync(join(tmpdir(), 'headgate-reset-'));
    cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
    const kafka = await startKafka(KAFKA_VERSION);
    cleanUps.push(() => kafka.stop());
    const gateway = await startCoordinator({
      settings: {
        port: 0,
        'admin.port': 'off',
        'data.dir': join(folder, 'data'),
        'upstream.bootstrap.servers': kafka.address,
      },
    });
    cleanUps.push(() => gateway.close());
    bootstrap = gateway.bootstrap;
    const { addresses, cluster: options } = parseClientOptions({ bootstrap: kafka.address });
    admin = await AdminClient.connect(addresses, options);
    cluster = new ClusterClient(addresses, options);
    cleanUps.push(
      () => admin.close(),
      () => cluster.close(),
    );
  });

  beforeEach(async () => {
    name = `orders${++tests}`;
    await admin.createTopic(name, 1);
    await produce(1_000);
    await commit(400n);
  });

  after(async () => {
    for (const cleanUp of cleanUps.reverse()) await cleanUp();
  });

  it('refuses a local time that is in the future as UTC, and accepts it with its zone', async () => {
    const local = new Date(Date.now() + HOUR_MS / 2).toISOString();
    await expectRefusal(
      `--all-topics --to-datetime ${local.slice(0, -1)}`,
      `${local}, which is in`,
    );
    await expectRefusal(
      '--all-topics --to-datetime 2999-01-01T00:00:00-08',
      '2999-01-01T08:00:00.000Z',
    );
    await expectReset(`--all-topics --to-datetime ${local.replace('Z', '+02:00')}`, 0n);
  });

  it('selects the end for a past time, for a clock that is slightly ahead, and for a shift', async () => {
    const at = (aheadMs: number) => `--to-datetime ${new Date(Date.now() + aheadMs).toISOString()}`;
    for (const target of [at(5_000), at(-60_000), '--by-duration 0s', '--shift-by 3000']) {
      await commit(400n);
      await expectReset(`--all-topics ${target}`, 1_000n);
    }
    await expectRefusal(`--all-topics ${at(60_000)}`, 'in the future');
  });

  it('refuses an offset beyond the end, and accepts the end', async () => {
    await expectRefusal('--all-topics --to-offset 3000', `${name}:0 (offset 3000, end 1000)`);
    await expectRefusal(`--topic ${name}:0 --to-offset 1001`, '(offset 1001, end 1000)');
    await expectReset('--all-topics --to-offset 1000', 1_000n);
  });

  it('accepts an offset within an open transaction', async () => {
    const producer = await waitFor(
      'a producer id',
      async () => {
        await cluster.requestAny('FindCoordinator', { keyType: 1, coordinatorKeys: [name] });
        const body = { transactionalId: name, transactionTimeoutMs: 60_000 };
        const { errorCode, producerId, producerEpoch } = await cluster.requestAny(
          'InitProducerId',
          body,
        );
        return errorCode === ERROR_CODES.NONE ? { producerId, producerEpoch } : undefined;
      },
      { timeoutMs: 60_000 },
    );
    await produce(10, producer);
    const { topics } = await cluster.requestAny('ListOffsets', {
      replicaId: -1,
      isolationLevel: READ_COMMITTED,
      topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1n }] }],
    });
    expect(topics[0]?.partitions[0]?.offset).to.equal(1_000n);
    await expectReset('--all-topics --to-offset 1010', 1_010n);
    await expectRefusal('--all-topics --to-offset 1011', '(offset 1011, end 1010)');
  });

  it('refuses an undo file after its topic was created again', async () => {
    const file = join(folder, 'undo.csv');
    await expectReset(`--all-topics --to-earliest --export-undo ${file}`, 0n);
    await admin.deleteTopics([name], async () => {});
    await waitFor(
      'the removal of the offset',
      async () => (await committed()) === undefined || undefined,
    );
    await admin.createTopic(name, 1);
    await produce(50);
    await expectRefusal(`--from-file ${file}`, '(offset 400, end 50)');
    expect(io.errors).to.contain('--to-earliest');
  });

  it('exports a committed offset beyond the end as it is, so that its import is refused', async () => {
    await commit(3_000n);
    await expectReset('--all-topics --to-current --export', 3_000n);
    expect(io.errors).to.contain('A committed offset stays beyond the end of the log');
    const file = join(folder, 'translated.csv');
    writeFileSync(file, io.output);
    await commit(0n);
    await expectRefusal(`--from-file ${file}`, '(offset 3000, end 1000)');
  });

  it('restores a deleted group from the offsets that were printed', async () => {
    expect(await groups(`delete ${name} unknown --json`)).to.equal(1);
    expect(JSON.parse(io.output)).to.have.nested.property('[1].error', 'GROUP_ID_NOT_FOUND');
    expect(await committed()).to.equal(undefined);
    const file = join(folder, 'deleted.csv');
    writeFileSync(file, io.errors.replace('Failed to delete 1 of 2 groups\n', ''));
    await expectReset(`--from-file ${file}`, 400n);
  });
});
