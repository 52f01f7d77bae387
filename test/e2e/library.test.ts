import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import type { MemberOptions } from '../../src/client/client-api.js';
import { connectAdmin, joinGroup } from '../../src/library/client.ts';
import { startCoordinator } from '../../src/library/embedded.ts';
import { runLibraryScenario, waitForTasks } from '../support/library-scenario.ts';
import { freePorts } from '../support/oracle.ts';
import { rejectionOf } from '../support/rejection-of.ts';
import { waitFor } from '../support/wait-for.ts';

const FAST = {
  'group.streams.initial.rebalance.delay.ms': 0,
  'group.streams.assignment.interval.ms': 0,
  'group.streams.min.heartbeat.interval.ms': 100,
  'group.streams.heartbeat.interval.ms': 100,
};

describe('the library with an embedded coordinator', () => {
  const resources: { close(): unknown }[] = [];
  let folder: string;
  let events: string[];

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-library-'));
    events = [];
  });

  afterEach(async () => {
    for (const resource of resources.splice(0).reverse()) await resource.close();
    rmSync(folder, { recursive: true });
  });

  async function closeLater<T extends { close(): unknown }>(opening: Promise<T>): Promise<T> {
    resources.push(await opening);
    return opening;
  }

  const start = (settings: object = {}) =>
    closeLater(
      startCoordinator({
        settings: { port: 0, 'admin.port': 0, 'data.dir': folder, ...FAST, ...settings },
      }),
    );

  const memberOptions = (bootstrap: string): MemberOptions => ({
    bootstrap,
    groupId: 'g',
    subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }],
    onAssigned: () => void events.push('assigned'),
    onRevoked: () => void events.push('revoked'),
    onLost: () => void events.push('lost'),
  });

  async function joinNewTopic(bootstrap: string) {
    const admin = await closeLater(connectAdmin({ bootstrap }));
    await admin.createTopic('in', { partitions: 2 });
    const member = await closeLater(joinGroup(memberOptions(bootstrap)));
    await waitForTasks(member, 2);
    return { admin, member };
  }

  it('hands over a task and administers the group', async () => {
    await runLibraryScenario((await start()).bootstrap, 'orders');
  });

  it('follows the coordinator to another address without losing tasks or a commit', async () => {
    const first = await start();
    const port = await freePorts(1);
    const bootstrap = `${first.bootstrap},127.0.0.1:${port}`;
    const { admin, member } = await joinNewTopic(bootstrap);
    await first.close();
    const offsets = [{ topic: 'in', partition: 0, offset: 5n, metadata: '' }];
    await Promise.all([member.commit(offsets), start({ port })]);
    expect(await admin.listOffsets('g')).to.deep.equal(offsets);
    await waitForTasks(await closeLater(joinGroup(memberOptions(bootstrap))), 1);
    expect(events).to.deep.equal(['assigned', 'revoked', 'assigned']);
  });

  it("loses its tasks according to the server's session timeout, and rejoins", async () => {
    const settings = {
      port: await freePorts(1),
      'group.streams.min.session.timeout.ms': 4_000,
      'group.streams.session.timeout.ms': 4_000,
    };
    const first = await start(settings);
    const { member } = await joinNewTopic(first.bootstrap);
    await first.close();
    await waitFor('onLost', async () => events.includes('lost') || undefined);
    await start(settings);
    await waitForTasks(member, 2);
    expect(events).to.deep.equal(['assigned', 'lost', 'assigned']);
  });

  it('rejects invalid arguments and use after close', async () => {
    const { bootstrap } = await start();
    const { admin } = await joinNewTopic(bootstrap);
    const joinWith = (options: object) => joinGroup({ ...memberOptions(bootstrap), ...options });
    const alter = (fields: object) =>
      admin.alterOffsets('new', [{ topic: 'in', partition: 0, offset: 1n, ...fields }]);
    for (const [call, message] of [
      [() => joinWith({ onLost: undefined }), 'Invalid onLost undefined: expected a function'],
      [() => joinWith({ groupID: 'g' }), "Invalid option 'groupID'"],
      [() => joinWith({ bootstrap: '127.0.0.1' }), 'expected host:port'],
      [
        () => joinWith({ subtopologies: [{ subtopologyId: '0', sourceTopics: 'in' }] }),
        'non-empty array',
      ],
      [
        () => joinWith({ subtopologies: [{ subtopologyId: '1', sourceTopics: ['in'] }] }),
        'STREAMS_INVALID_TOPOLOGY',
      ],
      [() => alter({ offset: 1 }), 'Invalid offset 1: expected a bigint'],
      [() => alter({ partition: undefined }), 'Invalid partition'],
      [
        () => alter({ partition: 2 }),
        'UNKNOWN_TOPIC_OR_PARTITION: 1 of 1 partitions failed (in:2)',
      ],
      [() => start({ port: 'x' }), 'port = "x" (settings): expected'],
    ] as const) {
      expect(String(await rejectionOf(call()))).to.contain(message);
    }
    admin.close();
    expect(await rejectionOf(admin.listGroups())).to.include({ message: 'The client is closed' });
  });
});
