import { expect } from 'chai';
import { LogError, type LogErrorName } from '../../../actors/ports.ts';
import { toClientError } from '../../../actors/shard/log-errors.ts';
import type { ErrorName } from '../../../machines/model/errors.ts';

describe('toClientError()', () => {
  const expected: Readonly<Record<LogErrorName, ErrorName>> = {
    NOT_ENOUGH_REPLICAS: 'COORDINATOR_NOT_AVAILABLE',
    REQUEST_TIMED_OUT: 'COORDINATOR_NOT_AVAILABLE',
    MESSAGE_TOO_LARGE: 'COORDINATOR_NOT_AVAILABLE',
    UNKNOWN_SERVER_ERROR: 'COORDINATOR_NOT_AVAILABLE',
    NOT_LEADER_OR_FOLLOWER: 'NOT_COORDINATOR',
    KAFKA_STORAGE_ERROR: 'NOT_COORDINATOR',
    NETWORK_EXCEPTION: 'COORDINATOR_LOAD_IN_PROGRESS',
  };

  it('maps every log error to a retriable error', () => {
    const actual = Object.keys(expected).map((name) => [
      name,
      toClientError(new LogError(name as LogErrorName, 'no')),
    ]);
    expect(Object.fromEntries(actual)).to.deep.equal(expected);
    expect(toClientError(new Error('no'))).to.equal('COORDINATOR_NOT_AVAILABLE');
  });
});
