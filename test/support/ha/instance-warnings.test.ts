import { expect } from 'chai';
import { unexpectedWarnings } from './instance-warnings.ts';

const line = (level: string, msg: string) => JSON.stringify({ level, msg });
const STOPPING = line('info', 'Shutting down; send the signal again to exit immediately');
const STOPPED = line('info', 'Stopped');
const NO_OWNER = line(
  'warn',
  'No reachable instance serves these shards, so their clients are told to retry',
);

describe('the unexpected warnings of an instance', () => {
  it('omit a shard without an owner during an orderly stop', () => {
    expect(unexpectedWarnings([STOPPING, NO_OWNER, STOPPED])).to.deep.equal([]);
  });

  it('include it at any other time, and in a stop that does not end', () => {
    for (const log of [
      [NO_OWNER],
      [NO_OWNER, STOPPED],
      [NO_OWNER, STOPPING, STOPPED],
      [STOPPING, STOPPED, NO_OWNER],
      [STOPPING, NO_OWNER],
    ])
      expect(unexpectedWarnings(log)).to.deep.equal([NO_OWNER]);
  });

  it('include every other warning and error during a stop', () => {
    const others = ['warn', 'error', 'fatal'].map((level) => line(level, 'Cannot relay a request'));
    expect(unexpectedWarnings([STOPPING, ...others, STOPPED])).to.deep.equal(others);
  });
});
