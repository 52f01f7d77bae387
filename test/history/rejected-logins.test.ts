import { expect } from 'chai';
import { refusedJoin } from '../../src/admin/api/diagnosis/refusal-finding.ts';
import { JoinRefusals } from '../../src/history/join-refusals.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

const PROCESS_ID = '0b1c2d3e-0000-4000-8000-0123456789ab';

for (const protocol of ['streams', 'classic']) {
  describe(`a rejected login, in a ${protocol} group`, () => {
    let nowMs: number;
    let state: string;
    let stalled: number;
    let refusals: JoinRefusals;
    const running = new Map<string, { principal: string }>();
    const exists = (id: string, as: string) => as === protocol && /^(orders|other)$/.test(id);

    function start(name: string, groupId = 'orders', principal = 'User:alice'): void {
      const connection = { principal };
      refusals.logins.accepted(connection, groupId, `${name}-StreamThread-1-consumer`);
      running.set(name, connection);
      state = 'Stable';
    }
    function pass(seconds: number): void {
      nowMs += seconds * 1_000;
      for (const connection of running.values()) refusals.logins.heard(connection);
    }
    function stop(): void {
      running.clear();
      state = 'Empty';
    }
    function reject(clientId: string, fields = {}): void {
      const claim = { principal: 'User:alice', clientHost: '/10.0.0.1', isReauthentication: false };
      refusals.logins.rejected({ ...claim, clientId, ...fields });
    }
    const named = (asOfMs?: number) => refusals.latest('orders', asOfMs)?.clientId;

    beforeEach(() => {
      [nowMs, stalled] = [0, 0];
      refusals = new JoinRefusals({
        coordinator: {
          view: (id) =>
            exists(id, 'streams') ? ({ group: { state, members: running } } as never) : undefined,
        },
        classic: { subject: (id) => (exists(id, 'classic') ? ({ state } as never) : undefined) },
        isClassicGroup: (id) => exists(id, 'classic'),
        lag: { total: () => ({ progress: { stalled } }) as never },
        clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
        log: new RecordingLogger(),
      });
      running.clear();
      start('a');
      start('b');
    });

    it('counts at once in a re-authentication, and ends if the instance survives it', () => {
      reject('a-StreamThread-1-producer', { isReauthentication: true });
      reject('a-admin');
      pass(59);
      expect(refusals.latest('orders')).to.include({ clientId: 'a-admin', count: 2 });
      pass(1);
      expect(named()).to.equal(undefined);
    });

    it('counts on a new connection once the instance is silent, until that instance runs', () => {
      reject('a-admin');
      pass(5);
      expect(named()).to.equal(undefined);
      running.delete('a');
      pass(20);
      reject('b-admin');
      start('b');
      expect(named()).to.equal('a-admin');
      start('a');
      stop();
      expect(named()).to.equal(undefined);
    });

    it('counts while the instance sends heartbeats if tasks are stalled', () => {
      reject('a-StreamThread-2-producer');
      stalled = 1;
      expect(named()).to.equal('a-StreamThread-2-producer');
    });

    it('stays as the cause of a stop, until an instance with a new name runs', () => {
      reject('a-admin');
      stop();
      pass(3_600);
      expect([named(45_000), named()]).to.deep.equal(['a-admin', undefined]);
      reject('orders-0-admin');
      expect(named(45_000), 'a restart that fails too').to.equal('orders-0-admin');
      start('c');
      expect(named(45_000)).to.equal(undefined);
    });

    it('is attributed to an empty group by the client id of a new instance', () => {
      stop();
      for (const id of [`orders-v2-${PROCESS_ID}-admin`, 'orders', 'adminclient-1']) reject(id);
      expect(named()).to.equal(undefined);
      for (const name of [`orders-${PROCESS_ID}`, 'orders', 'orders-0', 'orders-7f9c-x2x4z']) {
        reject(`${name}-admin`);
        expect(named()).to.equal(`${name}-admin`);
      }
    });

    it('does not degrade a running group if it is only a claim', () => {
      running.delete('b');
      pass(30);
      reject('a-admin');
      reject(`orders-${PROCESS_ID}-admin`);
      reject('b-admin', { principal: 'User:bob', isReauthentication: true });
      expect(named()).to.equal(undefined);
    });

    it("displaces neither a refused join nor an instance's rejection if it is a stranger's", () => {
      const flood = () => {
        pass(1);
        for (let n = 0; n < 2_000; n++) reject(`orders-${n}-admin`, { principal: 'User:bob' });
      };
      stop();
      refusals.refused(
        { groupId: 'orders', clientId: 'new', clientHost: '' },
        'INVALID_REQUEST',
        '',
      );
      flood();
      expect(named()).to.equal('new');
      reject('a-admin');
      flood();
      expect(named()).to.equal('a-admin');
    });

    it('tells applications with one client.id apart by their users', () => {
      start('a', 'other', 'User:bob');
      reject('a-admin', { principal: 'User:bob', isReauthentication: true });
      expect([named(), refusals.latest('other')?.clientId]).to.deep.equal([undefined, 'a-admin']);
    });

    it('is only a claim in a re-authentication if applications share the client.id and the user', () => {
      start('a', 'other');
      reject('a-admin', { isReauthentication: true });
      expect([named(), refusals.latest('other')]).to.deep.equal([undefined, undefined]);
      // Only the instance of the other application keeps sending heartbeats.
      pass(20);
      expect([named(), refusals.latest('other')]).to.deep.equal(['a-admin', undefined]);
    });

    it('is forgotten with its shard', () => {
      reject('a-admin', { isReauthentication: true });
      refusals.shardUnloaded(0, ['orders']);
      expect(named()).to.equal(undefined);
    });

    it('is worded as a claim, with printable names of limited length', () => {
      start('c', 'other', `User:${'x'.repeat(9_999)}`);
      stop();
      reject('orders-\x1b\n-admin', { principal: `User:${'x'.repeat(9_999)}` });
      expect(refusedJoin(refusals.latest('orders'), 3_000)).to.include({
        kind: 'loginRejected',
        sortAs: 'joinRefused',
        severity: 'warning',
        text: `a login was rejected 3 s ago. A client at 10.0.0.1 claimed the user "${'x'.repeat(195)}..." and the client id "orders-\\u001b\\u000a-admin"`,
      });
    });
  });
}
