import { expect } from 'chai';
import { PersistentMap } from '../../machines/lib/persistent-map.ts';
import { runToCompletion } from '../../machines/lib/run-to-completion.ts';
import { membersView } from '../../src/admin/api/views/members.ts';
import { MemberNames } from '../../src/history/member-names.ts';
import { RecordedGroup } from './recorded-group.ts';
import { searchJournal } from './search-journal.ts';

const P1 = '3f2a9c1b-7d4e-4b1a-9c55-0e8f6a2d1b77';
const P2 = '77aa00bb-7d4e-4b1a-9c55-0e8f6a2d1b77';

type Thread = readonly [processId: string, clientId: string, instanceId?: string];

const thread = (clientId: string, n: number) => `${clientId}-StreamThread-${n}-consumer`;

function membersOf(...threads: readonly Thread[]) {
  return PersistentMap.from(
    threads.map(([processId, clientId, instanceId = null], index) => {
      const memberId = `id${index}`.padEnd(22, 'x');
      return [memberId, { memberId, processId, clientId, instanceId }];
    }),
  );
}

describe('process names', () => {
  const cases: Record<string, readonly [string, ...Thread[]]> = {
    'stream threads': ['orders-1', [P1, thread('orders-1', 1)], [P1, thread('orders-1', 2)]],
    'one static stream thread': ['pod-0', [P1, thread('orders', 1), 'pod-0-1']],
    'a static member of another client': ['pod-0', [P1, 'worker', 'pod-0']],
    'numbered members of another client': ['worker', [P1, 'worker-1'], [P1, 'worker-2']],
    'members with nothing in common': ['3f2a9c1b', [P1, 'left'], [P1, 'right']],
    'a name in use twice': ['app#3f2a9c1b', [P1, thread('app', 1)], [P2, thread('app', 2)]],
    'no members': ['3f2a9c1b'],
  };
  for (const [title, [name, ...threads]] of Object.entries(cases)) {
    it(`gives "${name}" to a process with ${title}`, () => {
      const { processes } = new MemberNames().update(membersOf(...threads));
      expect(processes.nameOf(P1)).to.equal(name);
    });
  }

  it('follows members that leave or change their process', () => {
    const names = new MemberNames();
    const namesAfter = (...threads: Thread[]) =>
      [P1, P2].map((id) => names.update(membersOf(...threads)).processes.nameOf(id));
    expect(namesAfter([P1, 'app'], [P2, 'app'])).to.deep.equal(['app#3f2a9c1b', 'app#77aa00bb']);
    expect(namesAfter([P1, 'app'], [P1, 'app'])).to.deep.equal(['app', '77aa00bb']);
    expect(namesAfter([P2, 'app'], [P2, 'other'])).to.deep.equal(['3f2a9c1b', '77aa00bb']);
    expect(namesAfter([P2, 'app'])).to.deep.equal(['3f2a9c1b', 'app']);
  });

  describe('in the names of members', () => {
    function namesOf(...threads: Thread[]): string[] {
      const members = membersOf(...threads);
      const names = new MemberNames().update(members);
      return threads.map((_, index) => names.nameOf(`id${index}`.padEnd(22, 'x')));
    }

    it('begins the name of each thread, if instances share a client id', () => {
      expect(
        namesOf([P1, thread('svc', 1)], [P1, thread('svc', 2)], [P2, thread('svc', 1)]),
      ).to.deep.equal(['svc#3f2a9c1b-t1', 'svc#3f2a9c1b-t2', 'svc#77aa00bb-t1']);
      expect(namesOf([P1, 'app'], [P2, 'app'])).to.deep.equal(['app#3f2a9c1b', 'app#77aa00bb']);
    });

    it('is followed by the member id only where one process has a name twice', () => {
      const first: Thread = [P1, thread('svc', 1)];
      expect(namesOf(first, first)).to.deep.equal(['svc-t1#id0xxx', 'svc-t1#id1xxx']);
      expect(namesOf(first, first, [P2, thread('svc', 1)])).to.deep.equal([
        'svc#3f2a9c1b-t1#id0xxx',
        'svc#3f2a9c1b-t1#id1xxx',
        'svc#77aa00bb-t1',
      ]);
    });

    it('leaves static members their instance ids while they move to a new process', () => {
      expect(
        namesOf([P1, thread('svc', 1), 'pod-0-1'], [P2, thread('svc', 2), 'pod-0-2']),
      ).to.deep.equal(['pod-0-1', 'pod-0-2']);
    });

    it('is shortened alike for threads 9 and 10', () => {
      const clientId = `${'a'.repeat(60)}-${P1}`;
      const name = `${'a'.repeat(16)}…${'a'.repeat(12)}-3f2a9c1b`;
      expect(namesOf([P1, thread(clientId, 9)], [P1, thread(clientId, 10)])).to.deep.equal([
        `${name}-t9`,
        `${name}-t10`,
      ]);
    });
  });

  it('names a process with 10,000 numbered members in linear time', function () {
    // This takes milliseconds, but many seconds if each member is compared with all the others.
    this.timeout(2_000);
    const threads = Array.from({ length: 10_000 }, (_, n): Thread => [P1, `worker-${n}`]);
    expect(new MemberNames().update(membersOf(...threads)).processes.nameOf(P1)).to.equal('worker');
  });

  it('selects the entries of one of two instances with the same client id', async () => {
    const group = await RecordedGroup.start();
    for (const [n, processId] of [P1, P2].entries()) {
      group.clientIds.set(n, thread('svc', 1));
      await group.join(n, { processId });
    }
    const joins = (member: string) =>
      searchJournal(group.entries, { member }, group.live)
        .flatMap(({ events = [] }) => events)
        .flatMap((event) => (event.type === 'memberJoined' ? event.member.processId : []));
    expect(joins('svc#3f2a9c1b')).to.include(P1);
    expect(joins('svc#77aa00bb')).to.deep.equal([P2]);
    expect(joins('svc')).to.deep.equal([P1, P2]);
  });

  it('is the same in the journal and the console, and selects entries', async () => {
    const group = await RecordedGroup.start();
    await group.join(1, { processId: P1, instanceId: 'pod-0-1' });
    await group.join(2);
    const { processes } = runToCompletion(membersView(group.live ?? expect.fail()));
    expect(processes.find(({ processId }) => processId === P1)?.name).to.equal('pod-0');
    expect(group.entries.at(-1)?.processNames).to.deep.equal({ [P1]: 'pod-0' });
    expect(searchJournal(group.entries, { member: 'pod-0' }, group.live)).to.include(
      group.entries[0],
    );
  });
});
