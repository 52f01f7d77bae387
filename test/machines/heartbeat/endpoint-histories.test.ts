import { expect } from 'chai';
import type { Profile } from '../../../machines/model/profile.ts';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';

const HOST_A = { host: 'host-a', port: 50_000 };
const HOST_B = { host: 'host-b', port: 65_535 };
const SESSION_MS = 45_000;

/** The endpoint epoch and map of a response. `host-a:50000 in[0]/in[1]` is active 0, standby 1. */
function endpointsOf(
  response: HeartbeatResponse | undefined,
): readonly [number | undefined, unknown] {
  const map = response?.partitionsByUserEndpoint ?? null;
  return [
    response?.endpointInformationEpoch,
    map?.map(({ userEndpoint, activePartitions, standbyPartitions }) => {
      const [active, standby] = [activePartitions, standbyPartitions].map((topics) =>
        topics.map(({ topic, partitions }) => `${topic}[${partitions}]`).join(' '),
      );
      return `${userEndpoint.host}:${userEndpoint.port} ${active}/${standby}`;
    }) ?? null,
  ];
}

function createFixture(profile: Profile, partitions = 2): GroupFixture {
  return new GroupFixture({ in: partitions, profile });
}

/** Sends a heartbeat with the given endpoint epoch and returns the endpoints in the response. */
function fetchEndpoints(
  fixture: GroupFixture,
  name: string,
  epoch: number,
  report: 'silent' | 'told' = 'silent',
) {
  return endpointsOf(
    fixture.heartbeat(name, report, { with: { endpointInformationEpoch: epoch } }),
  );
}

const staleEpoch = { endpointInformationEpoch: -1 };

describe('interactive-query endpoints', () => {
  it('are the same array through a new epoch, until a task or an endpoint changes', () => {
    const fixture = createFixture('kip');
    const mapOf = (fields = {}) =>
      fixture.heartbeat('A', 'told', { with: { ...staleEpoch, ...fields } })
        ?.partitionsByUserEndpoint;
    fixture.join('A', { with: { userEndpoint: HOST_A } });
    fixture.join('B', { with: { userEndpoint: HOST_B } });
    fixture.settle('A', 'B');
    const before = mapOf();
    expect(mapOf({ rackId: 'another' })).to.equal(before);
    fixture.settle('A', 'B');
    expect(mapOf()).to.deep.equal(before);
    expect(mapOf({ userEndpoint: { ...HOST_A, port: 1 } })?.[0]?.userEndpoint.port).to.equal(1);
    fixture.leave('B');
    fixture.settle('A');
    expect(mapOf()?.map(({ activePartitions }) => activePartitions)).to.deep.equal([
      [{ topic: 'in', partitions: [0, 1] }],
    ]);
  });

  for (const profile of ['kip', 'kafka'] as const) {
    it(`S37 Only members with endpoints bump the endpoint epoch, and the map is sent when epochs differ (${profile})`, () => {
      const fixture = createFixture(profile);
      expect(endpointsOf(fixture.join('A', { with: staleEpoch })), 'first member').to.deep.equal([
        0,
        [],
      ]);
      expect(endpointsOf(fixture.join('C', { with: staleEpoch })), 'second member').to.deep.equal([
        0,
        [],
      ]);
      fixture.leave('C');
      expect(fetchEndpoints(fixture, 'A', 0), 'neither has an endpoint').to.deep.equal([0, null]);

      const joined = fixture.join('B', { with: { ...staleEpoch, userEndpoint: HOST_B } });
      expect(endpointsOf(joined), 'B receives its own endpoint').to.deep.equal([
        1,
        ['host-b:65535 /'],
      ]);
      expect(fetchEndpoints(fixture, 'A', 0, 'told')).to.deep.equal([1, ['host-b:65535 /']]);
      fixture.settle('A', 'B');
      const fullMap = ['host-b:65535 in[1]/'];
      expect(fetchEndpoints(fixture, 'B', 2), 'it was given a task').to.deep.equal([2, null]);
      expect(fetchEndpoints(fixture, 'A', 1)).to.deep.equal([2, fullMap]);
      expect(fetchEndpoints(fixture, 'A', 2)).to.deep.equal([2, null]);
      expect(fetchEndpoints(fixture, 'A', 0), 'older epoch').to.deep.equal([2, fullMap]);
      expect(fetchEndpoints(fixture, 'A', 9), 'future epoch').to.deep.equal([2, fullMap]);

      fixture.leave('B');
      expect(fetchEndpoints(fixture, 'A', 2)).to.deep.equal(
        profile === 'kip' ? [3, []] : [2, null],
      );
    });

    it(`S38 The map covers all threads that share an endpoint, and ports are unsigned (${profile})`, () => {
      const fixture = createFixture(profile, 3);
      const onA = { ...staleEpoch, userEndpoint: HOST_A };
      fixture.join('A1', { processId: 'P1', with: onA });
      fixture.join('A2', { processId: 'P1', with: onA });
      fixture.join('B1', { processId: 'P2', with: { ...staleEpoch, userEndpoint: HOST_B } });
      fixture.settle('A1', 'A2', 'B1');
      const map = (name: string) => fetchEndpoints(fixture, name, -1)[1];
      const entryB = 'host-b:65535 in[2]/';
      expect(map('B1')).to.deep.equal(
        profile === 'kip'
          ? ['host-a:50000 in[0,1]/', entryB]
          : ['host-a:50000 in[0]/', 'host-a:50000 in[1]/', entryB],
      );
      expect(map('A1')).to.deep.equal(map('B1'));
      fixture.leave('A2');
      expect(map('B1'), 'A1 is there').to.deep.equal([
        profile === 'kip' ? 'host-a:50000 in[0,1]/' : 'host-a:50000 in[0]/',
        entryB,
      ]);
    });

    it(`lists every partition throughout a move and after a leave only in the kip profile (${profile})`, () => {
      const fixture = createFixture(profile);
      const maps: unknown[] = [];
      fixture.join('A', { with: { userEndpoint: HOST_A } });
      fixture.settle('A');
      fixture.join('B', { with: { userEndpoint: HOST_B } });
      maps.push(fetchEndpoints(fixture, 'A', -1)[1], fetchEndpoints(fixture, 'A', -1, 'told')[1]);
      fixture.settle('A', 'B');
      fixture.coordinator.settings = {
        ...fixture.coordinator.settings,
        assignmentIntervalMs: 9_000,
      };
      fixture.leave('B');
      maps.push(fetchEndpoints(fixture, 'A', -1)[1]);
      const [one, both] = ['host-a:50000 in[0]/', 'host-a:50000 in[0,1]/'];
      expect(maps).to.deep.equal(
        profile === 'kip'
          ? [[both, 'host-b:65535 /'], [one, 'host-b:65535 in[1]/'], [both]]
          : [[one, 'host-b:65535 /'], [one, 'host-b:65535 /'], [one]],
      );
    });

    it(`drops an endpoint when its member’s session expires (I-3, ${profile})`, () => {
      const fixture = createFixture(profile);
      fixture.join('A', { with: staleEpoch });
      fixture.join('B', { with: { userEndpoint: HOST_B } });
      fixture.settle('A', 'B');
      fixture.advance(SESSION_MS, 'told', 'A');
      expect(fetchEndpoints(fixture, 'A', 2)).to.deep.equal(
        profile === 'kip' ? [3, []] : [2, null],
      );
    });

    it(`drops an endpoint when its member misses the rebalance timeout (I-3, ${profile})`, () => {
      const fixture = createFixture(profile);
      fixture.join('B', { with: { userEndpoint: HOST_B, rebalanceTimeoutMs: 10_000 } });
      const before = fixture.coordinator.entry.transient.endpointEpoch;
      fixture.settle('B');
      fixture.join('A', { with: staleEpoch });
      // B keeps sending heartbeats but never confirms the revocation.
      fixture.advance(11_000, 'silent', 'B', 'A');
      const [epoch, map] = fetchEndpoints(fixture, 'A', -1, 'told');
      expect(map).to.deep.equal([]);
      const bumps = profile === 'kip' ? 2 : 1;
      expect(epoch, 'B lost a task, B was removed').to.equal(before + bumps);
    });

    it(`updates a changed endpoint, keeps an omitted one, and clears it on a join without one (I-1, ${profile})`, () => {
      const fixture = createFixture(profile);
      fixture.join('A', { with: staleEpoch });
      fixture.join('B', { with: { userEndpoint: HOST_B } });
      fixture.settle('A', 'B');
      const moved = { userEndpoint: HOST_A, endpointInformationEpoch: 2 };
      expect(endpointsOf(fixture.heartbeat('B', 'silent', { with: moved }))).to.deep.equal([
        3,
        ['host-a:50000 in[1]/'],
      ]);
      expect(
        endpointsOf(fixture.heartbeat('B', 'silent', { with: moved })),
        'endpoint repeated',
      ).to.deep.equal([3, ['host-a:50000 in[1]/']]);
      expect(fetchEndpoints(fixture, 'B', 3), 'endpoint omitted').to.deep.equal([3, null]);
      expect(
        endpointsOf(fixture.join('B', { with: { endpointInformationEpoch: 3 } })),
      ).to.deep.equal([4, []]);
    });

    it(`resets the endpoint epoch and resends the map after a failover (I-2, ${profile})`, () => {
      const fixture = createFixture(profile);
      fixture.join('A', { with: staleEpoch });
      fixture.join('B', { with: { userEndpoint: HOST_B } });
      fixture.settle('A', 'B');
      fixture.coordinator.failOver();
      expect(fetchEndpoints(fixture, 'A', 2)).to.deep.equal([0, ['host-b:65535 in[1]/']]);
      expect(fetchEndpoints(fixture, 'A', 0)).to.deep.equal([0, null]);
    });

    it(`lists a static member that has temporarily left until it is replaced (I-6, ${profile})`, () => {
      const fixture = createFixture(profile);
      fixture.join('A', { with: staleEpoch });
      const staticFields = { instanceId: 'i', userEndpoint: HOST_B };
      fixture.join('B', { processId: 'P2', with: staticFields });
      fixture.settle('A');
      fixture.heartbeat('B', 'told', { with: { instanceId: 'i' } });
      fixture.settle('A');
      const { assigned } = fixture.coordinator.entry.group?.members.get('B') ?? {};
      expect(assigned?.active.map(({ partitions }) => partitions)).to.deep.equal([[1]]);
      fixture.leave('B', { memberEpoch: -2, instanceId: 'i' });
      expect(fetchEndpoints(fixture, 'A', -1)[1]).to.deep.equal(['host-b:65535 in[1]/']);
      fixture.join('B2', { processId: 'P2', with: { ...staticFields, userEndpoint: HOST_A } });
      expect(fetchEndpoints(fixture, 'A', -1)[1]).to.deep.equal(['host-a:50000 in[1]/']);
    });
  }

  it('discards the epoch bump of the first join in the kafka profile, but sends the map (I-5)', () => {
    const withEndpoint = { ...staleEpoch, userEndpoint: HOST_A };
    const first = (profile: Profile) => {
      const fixture = createFixture(profile);
      const joined = endpointsOf(fixture.join('A', { with: withEndpoint }));
      return [joined, fetchEndpoints(fixture, 'A', 0), fetchEndpoints(fixture, 'A', 1)];
    };
    const map = ['host-a:50000 in[0,1]/'];
    expect(first('kip')).to.deep.equal([
      [1, map],
      [1, map],
      [1, null],
    ]);
    expect(first('kafka')).to.deep.equal([
      [0, map],
      [0, null],
      [0, map],
    ]);
  });

  for (const profile of ['kip', 'kafka'] as const) {
    it(`accepts an endpoint while sources are missing and lists its partitions once they exist (I-9, ${profile})`, () => {
      const fixture = createFixture(profile);
      fixture.coordinator.setTopic('in', 0);
      const joined = fixture.join('A', { with: { ...staleEpoch, userEndpoint: HOST_A } });
      expect(joined?.error).to.equal('NONE');
      const epoch = profile === 'kip' ? 1 : 0;
      expect(endpointsOf(joined)).to.deep.equal([epoch, ['host-a:50000 /']]);
      fixture.coordinator.setTopic('in', 2);
      fixture.settle('A');
      expect(fetchEndpoints(fixture, 'A', epoch)).to.deep.equal([
        epoch + 1,
        ['host-a:50000 in[0,1]/'],
      ]);
    });
  }
});
