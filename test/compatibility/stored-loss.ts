/** Records and reads a stopped group that has changed its topology, and then lost its changelog. */

import { expect } from 'chai';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { STREAMS_METADATA } from '../support/fake-kafka/committed-offsets.ts';
import type { FakeKafka } from '../support/fake-kafka/fake-kafka.ts';
import { waitFor } from '../support/wait-for.ts';
import { SERVER_WAIT, type Server } from './build.ts';
import { post } from './running-drain.ts';
import { createMember, waitForShares } from './scenario.ts';
import { readJournal } from './stored-journal.ts';

export const STOPPED = 'stopped';
export const LOST_CHANGELOG = 'stopped-counts-changelog';

const joinRequest = (sourceTopics: readonly string[]) => ({
  processId: 'p',
  rebalanceTimeoutMs: 600_000,
  topology: {
    epoch: 0,
    subtopologies: [
      { subtopologyId: '0', sourceTopics, stateChangelogTopics: [{ name: LOST_CHANGELOG }] },
    ],
  },
});

export async function storeLoss(server: Server, kafka: FakeKafka): Promise<void> {
  const identity = { groupId: STOPPED, memberId: 'm' };
  for (const inputs of [['in', 'input'], ['input']]) {
    const send = createMember(server, identity);
    await send(joinRequest(inputs));
    await waitForShares(server, STOPPED, [() => send({})]);
    const commit = { groupId: STOPPED, key: 'input 0', offset: 5n, metadata: STREAMS_METADATA };
    kafka.coordinator.offsets.commit(commit);
    await send({ memberEpoch: -1 });
  }
  // The gateway stores the offsets at the stop only after it has answered the leave.
  const hasLeft = async () => kafka.coordinator.group(STOPPED).members.length === 0;
  await waitFor('the placeholder to leave', hasLeft, SERVER_WAIT);
  kafka.topics.delete(LOST_CHANGELOG);
  const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] };
  const request = { ...identity, ...tasks, ...joinRequest(['input']) };
  const isRefused = async () => {
    const { errorCode } = await server.client.call('StreamsGroupHeartbeat', 1, request);
    return errorCode === ERROR_CODES.STREAMS_INVALID_TOPOLOGY;
  };
  await waitFor('the refusal', isRefused, SERVER_WAIT);
  // The loss of the input is accepted in advance.
  const body = { topics: [LOST_CHANGELOG, 'input'], execute: true };
  expect((await post(server.admin, `/groups/${STOPPED}/accept-loss`, body)).status).to.equal(200);
}

export async function readLoss({ client, get }: Server) {
  const journal = await readJournal(get, STOPPED);
  expect(JSON.stringify(journal)).to.include('"loss accepted"');
  return {
    description: await client.call('StreamsGroupDescribe', 0, { groupIds: [STOPPED] }),
    journal,
  };
}
