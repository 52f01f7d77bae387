import { expect } from 'chai';
import { streamsJoin } from '../support/migration/scripted-members.ts';
import { LAST_RELEASE, releasedBuild, skipWithoutRelease } from '../support/released-build.ts';
import { waitFor } from '../support/wait-for.ts';
import { Build, SERVER_WAIT } from './build.ts';
import { DRAIN_TAGS, exchange } from './direct-probes.ts';
import { InProcessBuild } from './in-process-build.ts';
import { drainState } from './running-drain.ts';
import { withGateway } from './stored-data.ts';

describe('the mark of a refused drain', () => {
  it(`is read by ${LAST_RELEASE} after a rollback, and expires there`, async function () {
    this.timeout(300_000);
    skipWithoutRelease(this);
    const released = new Build(await releasedBuild());
    await withGateway(async (defaults) => {
      const settings = { ...defaults, 'group.streams.session.timeout.ms': 10_000 };
      const memberEpoch = await new InProcessBuild().serve(settings, async ({ client, admin }) => {
        const join = await exchange(client, streamsJoin({ processId: 'leaving' }), DRAIN_TAGS);
        const { memberEpoch } = join.response;
        const { response, fields } = await exchange(client, { memberEpoch }, DRAIN_TAGS);
        expect(Buffer.from(fields, 'hex').toString()).to.contain('no other process');
        expect(await drainState(admin, 'g')).to.equal('suspended');
        return response.memberEpoch;
      });
      await released.serve(settings, async ({ client, admin }) => {
        expect(await drainState(admin, 'g')).to.equal('suspended');
        let request = { groupId: 'g', memberId: 'm', memberEpoch };
        const hasExpired = async () => {
          const response = await client.call('StreamsGroupHeartbeat', 1, request);
          if (response.errorCode === 0) request = { ...request, memberEpoch: response.memberEpoch };
          return (await drainState(admin, 'g')) === 'notDraining';
        };
        await waitFor('the end of the mark', hasExpired, SERVER_WAIT);
      });
    });
  });
});
