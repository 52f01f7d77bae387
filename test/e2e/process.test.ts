import { type AddressInfo, createServer } from 'node:net';
import { expect } from 'chai';
import { AdminClient } from '../../src/client/admin.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { ScriptedMember } from '../../src/client/member.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { decodeResponseFrame } from '../../src/wire/headers.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { waitFor } from '../support/wait-for.ts';

const READY = /^Headgate ready on 127\.0\.0\.1:\d+$/;

async function createTopic(address: HostPort): Promise<void> {
  const connection = await ClientConnection.open(address, { clientId: 'test' });
  await connection.request('CreateTopics', {
    topics: [{ name: 'in', numPartitions: 4, replicationFactor: 1 }],
    timeoutMs: 5_000,
  });
  connection.close();
}

const ASSIGNMENT_DELAYED = 5;

/** Joins a group, waits for an assignment and acknowledges it. */
async function joinAndReconcile(address: HostPort, groupId: string): Promise<ScriptedMember> {
  const member = await ScriptedMember.connect({ ...address, groupId, topics: ['in'] });
  let response = await member.join();
  // On a busy machine, the join response can be sent before the assignor has finished.
  const isDelayed = () => response.status?.some((item) => item.statusCode === ASSIGNMENT_DELAYED);
  for (let attempts = 0; isDelayed() && attempts < 100; attempts++) {
    await new Promise((resolve) => setTimeout(resolve, response.heartbeatIntervalMs));
    response = await member.heartbeat();
  }
  await member.acknowledge();
  return member;
}

/** Returns the lines on standard error that are not JSON log lines. */
function plainStderr({ err }: HeadgateProcess): readonly string[] {
  return err.filter((line) => !line.startsWith('{'));
}

describe('headgate serve as a child process', () => {
  afterEach(() => HeadgateProcess.killAll());

  it('prints one ready line, exits with 0 on SIGTERM, and restores its groups on restart', () =>
    inTemporaryFolder(async (folder) => {
      const first = HeadgateProcess.serve(folder);
      const address = await first.ready();
      await createTopic(address);
      const member = await joinAndReconcile(address, 'orders');
      const { memberId, memberEpoch } = member;
      expect(member.owned.activeTasks).to.deep.equal([
        { subtopologyId: '0', partitions: [0, 1, 2, 3] },
      ]);
      const before = await describeGroup(address, 'orders');
      expect(await first.kill('SIGTERM')).to.equal(0);
      expect(first.out).to.have.length(1);
      expect(first.out[0]).to.match(READY);
      expect(plainStderr(first)).to.deep.equal([]);

      const second = HeadgateProcess.serve(folder);
      const restarted = await second.ready();
      expect(await describeGroup(restarted, 'orders')).to.deep.equal(before);
      expect([before.groupState, before.members.map((item) => item.memberEpoch)]).to.deep.equal([
        'Stable',
        [memberEpoch],
      ]);
      const connection = await ClientConnection.open(restarted, { clientId: 'scripted' });
      const response = await connection.request('StreamsGroupHeartbeat', {
        groupId: 'orders',
        memberId,
        memberEpoch,
      });
      expect([response.errorCode, response.memberEpoch]).to.deep.equal([0, memberEpoch]);
      for (const item of [member, connection]) item.close();
      expect(await second.kill('SIGTERM')).to.equal(0);
    }));

  it('completes in-flight requests before exiting on SIGTERM', () =>
    inTemporaryFolder(async (folder) => {
      const headgate = HeadgateProcess.serve(folder);
      const address = await headgate.ready();
      await createTopic(address);
      const client = await WireClient.connect(address.port);
      const memberIds = Array.from({ length: 30 }, (_, index) => `m${index}`);
      const joins = memberIds.map((memberId) =>
        client.request('StreamsGroupHeartbeat', 1, join(memberId)),
      );
      client.write(Buffer.concat(joins));
      const [response] = await client.take(1);
      const exited = headgate.kill('SIGTERM');
      const responses = [response, ...(await client.take(29))].map(
        (frame) => frame && decodeResponseFrame('StreamsGroupHeartbeat', 1, frame),
      );
      expect(responses.map((item) => [item?.errorCode, item?.memberId])).to.deep.equal(
        memberIds.map((memberId) => [0, memberId]),
      );
      await client.closed;
      expect(await exited).to.equal(0);

      const restarted = HeadgateProcess.serve(folder);
      const { members } = await describeGroup(await restarted.ready(), 'g');
      expect(members.map(({ memberId }) => memberId)).to.deep.equal([...memberIds].sort());
    }));

  it('exits with 1 and a one-line error if the data directory or port is in use', () =>
    inTemporaryFolder((folder) =>
      inTemporaryFolder(async (otherFolder) => {
        const first = HeadgateProcess.serve(folder);
        const { port } = await first.ready();
        const [sameFolder, samePort] = [
          HeadgateProcess.serve(folder),
          HeadgateProcess.serve(otherFolder, '--port', String(port)),
        ];
        expect(await Promise.all([sameFolder.exited, samePort.exited])).to.deep.equal([1, 1]);
        expect([sameFolder.out, samePort.out]).to.deep.equal([[], []]);
        const [created, ...errors] = samePort.err;
        expect(created).to.contain('Created a new store');
        const portErrors = errors.map((line) => line.replace(/\. .* --port \d+.*/, '. ADVICE'));
        expect([sameFolder.err, portErrors]).to.deep.equal([
          [`Cannot open the store in ${folder}: it is in use by another process (--data-dir)`],
          [`Cannot listen on 127.0.0.1:${port}: the port is in use (--port). ADVICE`],
        ]);
        const member = await joinAndReconcile({ host: '127.0.0.1', port }, 'g');
        expect((await member.heartbeat()).errorCode).to.equal(0);
        member.close();
      }),
    ));

  it('exits with 0 and no ready line on SIGTERM while waiting for the upstream cluster', () =>
    inTemporaryFolder(async (folder) => {
      const firstRequest = { resolve: () => {} };
      const requestReceived = new Promise<void>((resolve) => {
        firstRequest.resolve = resolve;
      });
      const silent = createServer((socket) =>
        socket.on('error', () => {}).on('data', firstRequest.resolve),
      );
      await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
      const { port } = silent.address() as AddressInfo;
      const headgate = HeadgateProcess.serve(folder, '--upstream', `127.0.0.1:${port}`);
      await requestReceived;
      expect(await headgate.kill('SIGTERM')).to.equal(0);
      expect(headgate.out).to.deep.equal([]);
      expect(plainStderr(headgate)).to.deep.equal([]);
      silent.close();
    }));

  it('reports all invalid settings together and exits with 2', () =>
    inTemporaryFolder(async (folder) => {
      const headgate = HeadgateProcess.serve(
        folder,
        ...['--set', 'mailbox.max=none', '--set', 'no.such.setting=1', '--port', '70000'],
      );
      expect(await headgate.exited).to.equal(2);
      expect(headgate.out).to.deep.equal([]);
      const [title, ...errors] = headgate.err;
      expect(title).to.contain('3 errors');
      for (const setting of ['mailbox.max = "none"', 'no.such.setting', 'port = "70000"']) {
        expect(errors.filter((line) => line.includes(setting))).to.have.length(1);
      }
    }));
});

describe('headgate serve and its clients', () => {
  let folder: string;
  let headgate: HeadgateProcess;
  let address: HostPort;
  let done: () => void;
  let cleanedUp: Promise<void>;

  before(async () => {
    await new Promise<void>((resolve) => {
      cleanedUp = inTemporaryFolder(async (created) => {
        folder = created;
        resolve();
        await new Promise<void>((end) => {
          done = end;
        });
      });
    });
    headgate = HeadgateProcess.serve(folder, '--admin-port', '0');
    address = await headgate.ready();
    await createTopic(address);
  });
  after(async () => {
    await HeadgateProcess.killAll();
    done();
    await cleanedUp;
  });

  it('logs and disconnects a client that sends malformed frames, without affecting others', async () => {
    const member = await joinAndReconcile(address, 'calm');
    const oversized = Buffer.from([0x7f, 0xff, 0xff, 0xff]);
    const garbage = Buffer.from('GET / HTTP/1.1\r\nHost: here\r\n\r\n');
    const unknownApi = Buffer.from([0, 0, 0, 10, 0x27, 0x0f, 0, 0, 0, 0, 0, 1, 0xff, 0xff]);
    const truncated = Buffer.from([0, 0, 0, 3, 0, 88, 0]);
    for (const bytes of [oversized, garbage, unknownApi, truncated]) {
      const linesBefore = headgate.err.length;
      const hostile = await WireClient.connect(address.port);
      hostile.write(bytes);
      await hostile.closed;
      expect(hostile.frames).to.deep.equal([]);
      await headgate.waitForLine(headgate.err, /Connection closed: bad/, linesBefore);
      expect((await member.heartbeat()).errorCode).to.equal(0);
    }
    // This client disconnects in the middle of a frame.
    const leaver = await WireClient.connect(address.port);
    leaver.write(Buffer.from([0, 0, 1, 0, 0, 88]));
    await leaver.flushed();
    leaver.destroy();
    expect((await member.heartbeat()).errorCode).to.equal(0);
    member.close();
  });

  it('responds to pipelined requests for different APIs in order', async () => {
    const client = await WireClient.connect(address.port);
    const member = await joinAndReconcile(address, 'piped');
    const { memberId, memberEpoch } = member;
    const requests = Array.from({ length: 30 }, (_, index) =>
      index % 3 === 0
        ? client.request('Metadata', 12, { topics: null })
        : index % 3 === 1
          ? client.request('StreamsGroupHeartbeat', 1, { groupId: 'piped', memberId, memberEpoch })
          : client.request('ApiVersions', 3, {
              clientSoftwareName: 'c',
              clientSoftwareVersion: '1',
            }),
    );
    client.write(Buffer.concat(requests));
    const frames = await client.take(30);
    expect(frames.map((frame) => frame.readInt32BE(0))).to.deep.equal(
      requests.map((_, index) => index),
    );
    client.destroy();
    member.close();
  });

  it('serves readiness, metrics, group state and the journal over HTTP', async () => {
    const member = await joinAndReconcile(address, 'seen');
    const ready = JSON.parse(await headgate.waitForLine(headgate.err, /"msg":"Ready"/));
    const get = async (path: string) => {
      const response = await fetch(`http://${ready.admin}${path}`);
      return { status: response.status, text: await response.text() };
    };
    expect((await get('/health/ready')).status).to.equal(200);
    // A target appears in the journal only after its asynchronous analysis has finished.
    const because = await waitFor('the target in the journal', async () => {
      const { entries } = JSON.parse((await get('/groups/seen/journal')).text);
      const lines: string[] = entries.flatMap((entry: { because: string[] }) => entry.because);
      return lines.some((line) => line.startsWith('Target of epoch ')) && lines;
    });
    expect(because).to.include(`Member ${member.memberId} was assigned 0_0, 0_1, 0_2, 0_3`);
    const metrics = await get('/metrics');
    expect(metrics.text).to.match(/\{[^}]*[Ss]table[^}]*\} [1-9]/);
    for (const name of [
      'headgate_assignor_queue_duration_seconds',
      'headgate_active_task_spread',
    ]) {
      expect(metrics.text).to.match(new RegExp(`^${name}_count [1-9]`, 'm'));
    }
    const state = JSON.parse((await get('/groups/seen/state')).text);
    expect([state.groupId, state.state]).to.deep.equal(['seen', 'Stable']);
    expect((await get('/groups/nowhere/state')).status).to.equal(404);
    member.close();
  });
});

function join(memberId: string) {
  return {
    groupId: 'g',
    memberId,
    memberEpoch: 0,
    rebalanceTimeoutMs: 60_000,
    topology: { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }] },
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    processId: memberId,
    clientTags: [],
  };
}

async function describeGroup(address: HostPort, groupId: string) {
  const admin = await AdminClient.connect([address], { clientId: 'test' });
  try {
    return (await admin.describe(groupId)).group;
  } finally {
    admin.close();
  }
}
