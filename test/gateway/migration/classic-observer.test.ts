import { expect } from 'chai';
import {
  type ClassicApi,
  ClassicObserver,
} from '../../../src/gateway/migration/classic-observer.ts';
import { withBody } from '../../../src/gateway/proxy/local-response.ts';
import { reply } from '../../../src/server/api-handler.ts';
import type { RequestInput, ResponseInput } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { incoming } from '../../support/server/incoming.ts';

describe('ClassicObserver', () => {
  /** Enough memory for two members. */
  const MEMORY_BYTES = 1_000;
  let clock: ManualClock;
  let log: RecordingLogger;
  let observer: ClassicObserver;
  let published: string[];

  beforeEach(() => {
    clock = new ManualClock();
    log = new RecordingLogger();
    observer = new ClassicObserver({ clock, log }, MEMORY_BYTES);
    published = [];
    observer.subscribe(({ api }) => published.push(api));
  });

  async function observe<N extends ClassicApi>(
    api: N,
    body: RequestInput<N>,
    response: ResponseInput<N>,
    by: 'upstream' | 'local' = 'upstream',
  ) {
    const request = withBody(api, incoming(4), { groupId: 'g', ...body });
    await observer.observe(api, request, reply(api, request, response), by);
    await clock.settle();
  }
  const heartbeat = (memberId: string, errorCode: number = ERROR_CODES.NONE) =>
    observe('Heartbeat', { memberId, generationId: 7 }, { errorCode });
  const generations = () =>
    Object.fromEntries(
      [...observer.members('g')].map(([id, { generationId }]) => [id, generationId]),
    );

  it('knows the generation only between SyncGroup and the next rebalance', async () => {
    await observe('JoinGroup', {}, { memberId: 'a', generationId: 7 });
    expect(generations()).to.deep.equal({ a: undefined });
    await observe('SyncGroup', { memberId: 'a', generationId: 7 }, {});
    expect(generations()).to.deep.equal({ a: 7 });
    await heartbeat('a', ERROR_CODES.REBALANCE_IN_PROGRESS);
    expect(generations()).to.deep.equal({ a: undefined });
    await observe('LeaveGroup', {}, { members: [{ memberId: 'a' }] });
    expect(generations()).to.deep.equal({});
    expect(published).to.deep.equal(['JoinGroup', 'SyncGroup', 'Heartbeat', 'LeaveGroup']);
  });

  it('ignores rejected requests, and passes undecodable responses on', async () => {
    await heartbeat('a', ERROR_CODES.GROUP_AUTHORIZATION_FAILED);
    await heartbeat('a', ERROR_CODES.UNKNOWN_MEMBER_ID);
    for (const result of [Buffer.alloc(5), 'close'] as const) {
      expect(
        await observer.observe(
          'Heartbeat',
          withBody('Heartbeat', incoming(4), { groupId: 'g' }),
          result,
          'upstream',
        ),
      ).to.equal(result);
    }
    await clock.settle();
    expect([generations(), published]).to.deep.equal([{}, []]);
  });

  it('does not publish the requests of hosted members', async () => {
    await observe('Heartbeat', { memberId: 'a', generationId: 7 }, {}, 'local');
    expect([generations(), published]).to.deep.equal([{ a: 7 }, []]);
  });

  it('survives a subscriber that throws', async () => {
    observer.subscribe(() => expect.fail('broken'));
    await heartbeat('a');
    expect(log.texts('warn')).to.deep.equal(['Cannot process an observed classic request']);
  });

  it('admits no more members than fit, until a session has expired', async () => {
    await observe('JoinGroup', { sessionTimeoutMs: 600_000 }, { memberId: 'a' });
    for (const memberId of ['a', 'b', 'c']) await heartbeat(memberId);
    expect(generations()).to.deep.equal({ a: 7, b: 7 });
    expect(log.texts('warn')).to.have.length(1);
    await clock.advance(120_000);
    observer.sweep();
    await heartbeat('c');
    expect(generations()).to.deep.equal({ a: 7, c: 7 });
  });
});
