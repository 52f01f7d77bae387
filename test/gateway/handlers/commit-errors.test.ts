import { expect } from 'chai';
import {
  placeholderFault,
  translateUpstreamError,
  translateValidationError,
} from '../../../src/gateway/handlers/commit-errors.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';

describe('translateUpstreamError()', () => {
  it('leaves topic, offset, authorization and producer errors unchanged', () => {
    const passed = [
      ERROR_CODES.NONE,
      ERROR_CODES.UNKNOWN_TOPIC_OR_PARTITION,
      ERROR_CODES.OFFSET_METADATA_TOO_LARGE,
      ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
      ERROR_CODES.COORDINATOR_NOT_AVAILABLE,
      ERROR_CODES.NOT_COORDINATOR,
      ERROR_CODES.INVALID_COMMIT_OFFSET_SIZE,
      ERROR_CODES.TOPIC_AUTHORIZATION_FAILED,
      ERROR_CODES.GROUP_AUTHORIZATION_FAILED,
      ERROR_CODES.REQUEST_TIMED_OUT,
      ERROR_CODES.INVALID_PRODUCER_EPOCH,
      ERROR_CODES.PRODUCER_FENCED,
      ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ];
    expect(passed.map((code) => translateUpstreamError(code, true))).to.deep.equal(passed);
  });

  it('maps placeholder errors to COORDINATOR_LOAD_IN_PROGRESS', () => {
    for (const code of [
      ERROR_CODES.ILLEGAL_GENERATION,
      ERROR_CODES.UNKNOWN_MEMBER_ID,
      ERROR_CODES.REBALANCE_IN_PROGRESS,
      ERROR_CODES.NON_EMPTY_GROUP,
      ERROR_CODES.GROUP_ID_NOT_FOUND,
      ERROR_CODES.STALE_MEMBER_EPOCH,
      ERROR_CODES.UNKNOWN_SERVER_ERROR,
    ])
      expect(translateUpstreamError(code, true)).to.equal(ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS);
  });

  it('maps FENCED_INSTANCE_ID to NOT_COORDINATOR only for the current identity', () => {
    expect(translateUpstreamError(ERROR_CODES.FENCED_INSTANCE_ID, true)).to.equal(
      ERROR_CODES.NOT_COORDINATOR,
    );
    expect(translateUpstreamError(ERROR_CODES.FENCED_INSTANCE_ID, false)).to.equal(
      ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
    );
  });

  it('never returns FENCED_INSTANCE_ID or TRANSACTION_ABORTABLE, which kill stream threads', () => {
    expect(translateUpstreamError(ERROR_CODES.TRANSACTION_ABORTABLE, true)).to.equal(
      ERROR_CODES.ILLEGAL_GENERATION,
    );
    for (let code = -1; code <= 140; code++) {
      expect([ERROR_CODES.FENCED_INSTANCE_ID, ERROR_CODES.TRANSACTION_ABORTABLE]).not.to.include(
        translateUpstreamError(code, code % 2 === 0),
      );
    }
  });
});

describe('placeholderFault()', () => {
  it('detects lost membership and fencing, and ignores other errors', () => {
    const faults = [
      ERROR_CODES.ILLEGAL_GENERATION,
      ERROR_CODES.UNKNOWN_MEMBER_ID,
      ERROR_CODES.FENCED_INSTANCE_ID,
      ERROR_CODES.NONE,
      ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS,
      ERROR_CODES.NOT_COORDINATOR,
      ERROR_CODES.REBALANCE_IN_PROGRESS,
      ERROR_CODES.GROUP_ID_NOT_FOUND,
      ERROR_CODES.UNKNOWN_SERVER_ERROR,
    ].map(placeholderFault);
    const none = undefined;
    expect(faults).to.deep.equal(['lost', 'lost', 'fenced', none, none, none, none, none, none]);
  });
});

describe('translateValidationError()', () => {
  const plain = { transactional: false, apiVersion: 9 };
  const old = { transactional: true, apiVersion: 5 };
  const recent = { transactional: true, apiVersion: 6 };

  it('keeps OffsetCommit errors, because STALE_MEMBER_EPOCH is fatal to a classic member', () => {
    expect(translateValidationError('UNKNOWN_MEMBER_ID', plain)).to.equal('UNKNOWN_MEMBER_ID');
    expect(translateValidationError('STALE_MEMBER_EPOCH', plain)).to.equal('STALE_MEMBER_EPOCH');
    expect(translateValidationError('ILLEGAL_GENERATION', plain)).to.equal('ILLEGAL_GENERATION');
  });

  it('maps newer errors to ILLEGAL_GENERATION for TxnOffsetCommit before version 6', () => {
    expect(translateValidationError('UNKNOWN_MEMBER_ID', old)).to.equal('UNKNOWN_MEMBER_ID');
    expect(translateValidationError('STALE_MEMBER_EPOCH', old)).to.equal('ILLEGAL_GENERATION');
    expect(translateValidationError('GROUP_ID_NOT_FOUND', old)).to.equal('ILLEGAL_GENERATION');
    expect(translateValidationError('STALE_MEMBER_EPOCH', recent)).to.equal('STALE_MEMBER_EPOCH');
    expect(translateValidationError('GROUP_ID_NOT_FOUND', recent)).to.equal('GROUP_ID_NOT_FOUND');
  });
});
