import { expect } from 'chai';
import type { Profile } from '../../../machines/model/profile.ts';
import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { GroupFixture } from '../../support/machines/group-fixture.ts';

const HOST_A = { host: 'host-a', port: 50_000 };
const HOST_B = { host: 'host-b', port: 65_535 };
const SESSION_MS = 45_000;

/** The endpoint epoch and map of a response. `host-a:50000 in[0]/in[1]` is active 0, standby 1. */
function told(answer: HeartbeatResponse | undefined): readonly [number | undefined, unknown] {
  const map = answer?.partitionsByUserEndpoint ?? null;
  return [
    answer?.endpointInformationEpoch,
    map?.map(({ userEndpoint, activePartitions, standbyPartitions }) => {
      const [active, standby] = [activePartitions, standbyPartitions].map((topics) =>
        topics.map(({ topic, partitions }) => `${topic}[${partitions}]`).join(' '),
      );
      return `${userEndpoint.host}:${userEndpoint.port} ${active}/${standby}`;
    }) ?? null,
  ];
}

function staged(profile: Profile, partitions = 2): GroupFixture {
  return new GroupFixture({ in: partitions, profile });
}

/** Sends a heartbeat with the given endpoint epoch and returns the endpoints in the response. */
function asked(
  stage: GroupFixture,
  name: string,
  epoch: number,
  said: 'silent' | 'told' = 'silent',
) {
  return told(stage.beat(name, said, { with: { endpointInformationEpoch: epoch } }));
}

const news = { endpointInformationEpoch: -1 };

describe('interactive-query endpoints', () => {
  for (const profile of ['kip', 'kafka'] as const) {
    it(`S37 Only members with endpoints bump the endpoint epoch, and the map is sent when epochs differ (${profile})`, () => {
      const stage = staged(profile);
      expect(told(stage.join('A', { with: news })), 'first member').to.deep.equal([0, []]);
      expect(told(stage.join('C', { with: news })), 'second member').to.deep.equal([0, []]);
      stage.leave('C');
      expect(asked(stage, 'A', 0), 'neither has an endpoint').to.deep.equal([0, null]);

      const joined = stage.join('B', { with: { ...news, userEndpoint: HOST_B } });
      expect(told(joined), 'B receives its own endpoint').to.deep.equal([1, ['host-b:65535 /']]);
      expect(asked(stage, 'A', 0, 'told')).to.deep.equal([1, ['host-b:65535 /']]);
      stage.settle('A', 'B');
      const whole = ['host-b:65535 in[1]/'];
      expect(asked(stage, 'B', 2), 'it was given a task').to.deep.equal([2, null]);
      expect(asked(stage, 'A', 1)).to.deep.equal([2, whole]);
      expect(asked(stage, 'A', 2)).to.deep.equal([2, null]);
      expect(asked(stage, 'A', 0), 'older epoch').to.deep.equal([2, whole]);
      expect(asked(stage, 'A', 9), 'future epoch').to.deep.equal([2, whole]);

      stage.leave('B');
      expect(asked(stage, 'A', 2)).to.deep.equal(profile === 'kip' ? [3, []] : [2, null]);
    });

    it(`S38 The map covers all threads that share an endpoint, and ports are unsigned (${profile})`, () => {
      const stage = staged(profile, 3);
      const onA = { ...news, userEndpoint: HOST_A };
      stage.join('A1', { processId: 'P1', with: onA });
      stage.join('A2', { processId: 'P1', with: onA });
      stage.join('B1', { processId: 'P2', with: { ...news, userEndpoint: HOST_B } });
      stage.settle('A1', 'A2', 'B1');
      const map = (name: string) => asked(stage, name, -1)[1];
      const ofB = 'host-b:65535 in[2]/';
      expect(map('B1')).to.deep.equal(
        profile === 'kip'
          ? ['host-a:50000 in[0,1]/', ofB]
          : ['host-a:50000 in[0]/', 'host-a:50000 in[1]/', ofB],
      );
      expect(map('A1')).to.deep.equal(map('B1'));
      stage.leave('A2');
      expect(map('B1'), 'A1 is there').to.deep.equal(['host-a:50000 in[0]/', ofB]);
    });

    it(`drops an endpoint when its member’s session expires (I-3, ${profile})`, () => {
      const stage = staged(profile);
      stage.join('A', { with: news });
      stage.join('B', { with: { userEndpoint: HOST_B } });
      stage.settle('A', 'B');
      stage.pass(SESSION_MS, 'told', 'A');
      expect(asked(stage, 'A', 2)).to.deep.equal(profile === 'kip' ? [3, []] : [2, null]);
    });

    it(`drops an endpoint when its member misses the rebalance timeout (I-3, ${profile})`, () => {
      const stage = staged(profile);
      stage.join('B', { with: { userEndpoint: HOST_B, rebalanceTimeoutMs: 10_000 } });
      const before = stage.coordinator.slot.transient.endpointEpoch;
      stage.settle('B');
      stage.join('A', { with: news });
      // B keeps sending heartbeats but never confirms the revocation.
      stage.pass(11_000, 'silent', 'B', 'A');
      const [epoch, map] = asked(stage, 'A', -1, 'told');
      expect(map).to.deep.equal([]);
      const raises = profile === 'kip' ? 2 : 1;
      expect(epoch, 'B lost a task, B was removed').to.equal(before + raises);
    });

    it(`updates a changed endpoint, keeps an omitted one, and clears it on a join without one (I-1, ${profile})`, () => {
      const stage = staged(profile);
      stage.join('A', { with: news });
      stage.join('B', { with: { userEndpoint: HOST_B } });
      stage.settle('A', 'B');
      const moved = { userEndpoint: HOST_A, endpointInformationEpoch: 2 };
      expect(told(stage.beat('B', 'silent', { with: moved }))).to.deep.equal([
        3,
        ['host-a:50000 in[1]/'],
      ]);
      expect(told(stage.beat('B', 'silent', { with: moved })), 'endpoint repeated').to.deep.equal([
        3,
        ['host-a:50000 in[1]/'],
      ]);
      expect(asked(stage, 'B', 3), 'endpoint omitted').to.deep.equal([3, null]);
      expect(told(stage.join('B', { with: { endpointInformationEpoch: 3 } }))).to.deep.equal([
        4,
        [],
      ]);
    });

    it(`resets the endpoint epoch and resends the map after a failover (I-2, ${profile})`, () => {
      const stage = staged(profile);
      stage.join('A', { with: news });
      stage.join('B', { with: { userEndpoint: HOST_B } });
      stage.settle('A', 'B');
      stage.coordinator.failOver();
      expect(asked(stage, 'A', 2)).to.deep.equal([0, ['host-b:65535 in[1]/']]);
      expect(asked(stage, 'A', 0)).to.deep.equal([0, null]);
    });

    it(`lists a static member that has temporarily left until it is replaced (I-6, ${profile})`, () => {
      const stage = staged(profile);
      stage.join('A', { with: news });
      const own = { instanceId: 'i', userEndpoint: HOST_B };
      stage.join('B', { processId: 'P2', with: own });
      stage.settle('A');
      stage.beat('B', 'told', { with: { instanceId: 'i' } });
      stage.settle('A');
      const { assigned } = stage.coordinator.slot.group?.members.get('B') ?? {};
      expect(assigned?.active.map(({ partitions }) => partitions)).to.deep.equal([[1]]);
      stage.leave('B', { memberEpoch: -2, instanceId: 'i' });
      expect(asked(stage, 'A', -1)[1]).to.deep.equal(['host-b:65535 in[1]/']);
      stage.join('B2', { processId: 'P2', with: { ...own, userEndpoint: HOST_A } });
      expect(asked(stage, 'A', -1)[1]).to.deep.equal(['host-a:50000 in[1]/']);
    });
  }

  it('discards the epoch bump of the first join in the kafka profile, but sends the map (I-5)', () => {
    const withEndpoint = { ...news, userEndpoint: HOST_A };
    const first = (profile: Profile) => {
      const stage = staged(profile);
      const joined = told(stage.join('A', { with: withEndpoint }));
      return [joined, asked(stage, 'A', 0), asked(stage, 'A', 1)];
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
      const stage = staged(profile);
      stage.coordinator.setTopic('in', 0);
      const joined = stage.join('A', { with: { ...news, userEndpoint: HOST_A } });
      expect(joined?.error).to.equal('NONE');
      const epoch = profile === 'kip' ? 1 : 0;
      expect(told(joined)).to.deep.equal([epoch, ['host-a:50000 /']]);
      stage.coordinator.setTopic('in', 2);
      stage.settle('A');
      expect(asked(stage, 'A', epoch)).to.deep.equal([epoch + 1, ['host-a:50000 in[0,1]/']]);
    });
  }
});
