import { expect } from 'chai';
import { RepeatedFailures, type ThreadFailures } from '../../src/history/repeated-failures.ts';

function thread(memberId: string, clientId: string, count = 3): ThreadFailures {
  return { memberId, clientId, name: memberId, count, atMs: 90_000, periodMs: 50_000 };
}

function recorded(...threads: ThreadFailures[]): RepeatedFailures<ThreadFailures> {
  const failures = new RepeatedFailures(3);
  for (const failed of threads) failures.record(failed.memberId, failed);
  return failures;
}

describe('RepeatedFailures', () => {
  it('reports a thread for two periods after its latest failure', () => {
    const failures = recorded(thread('a', 'x'), thread('b', 'y', 2));
    expect(failures.recurring(3, 190_000)).to.deep.equal([thread('a', 'x')]);
    expect(failures.recurring(3, 190_001)).to.deep.equal([]);
  });

  it('lets a joiner continue the latest departed thread with its client id', () => {
    const failures = recorded(thread('a', 'x'), thread('b', 'x'), thread('c', 'y'));
    failures.succeed([['d', { clientId: 'x' }]], () => true);
    expect([...failures.threads.keys()]).to.deep.equal(['a', 'd', 'c']);
  });

  it('makes room by dropping a thread without failures, or else the oldest', () => {
    const failures = recorded(thread('a', 'x'), thread('b', 'x', 0), thread('c', 'x'));
    failures.record('d', thread('d', 'x'));
    expect([...failures.threads.keys()]).to.deep.equal(['a', 'c', 'd']);
    failures.record('e', thread('e', 'x'));
    expect([...failures.threads.keys()]).to.deep.equal(['c', 'd', 'e']);
  });
});
