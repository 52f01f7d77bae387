import { expect } from 'chai';
import { type ProtectedApi, traitsOf } from '../../src/server/api-traits.ts';
import type { Authorizer } from '../../src/server/security/authorizer.ts';
import { createStandalone } from '../../src/server/standalone.ts';
import { apis } from '../../src/wire/apis.ts';
import {
  errorsOf,
  SAMPLE_VERSION_CAPS,
  sampleRequests,
} from '../support/security/sample-requests.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { standaloneDependencies } from '../support/server/standalone-dependencies.ts';

describe('the rights of each API', () => {
  it('are declared for every API that a standalone coordinator answers', async () => {
    const { handlers } = createStandalone(await standaloneDependencies());
    const served = Object.values(apis).filter(({ key }) => handlers.has(key));
    expect(served).to.have.length(handlers.size);
    expect(served.filter(({ name }) => traitsOf(name).rights === 'cluster')).to.deep.equal([]);
  });

  describe('in the standalone handlers', () => {
    const requests = sampleRequests('g', 'in');
    let granted: readonly string[] | undefined;
    let coordinator: OpenCoordinator;

    before(async () => {
      const authorizer: Authorizer = {
        allows: (_, operation, type) => granted?.includes(`${type} ${operation}`) ?? true,
      };
      coordinator = await openCoordinator(
        'unused',
        { store: 'memory', 'admin.port': 'off' },
        { authorizer },
      );
      await createTopics(coordinator.connection, { in: 1 });
      await coordinator.connection.request('StreamsGroupHeartbeat', requests.StreamsGroupHeartbeat);
    });
    after(closeCoordinators);

    async function isAllowed(api: ProtectedApi, rights: readonly string[]): Promise<boolean> {
      const { connection } = coordinator;
      granted = rights;
      if (api === 'ListGroups') return (await connection.request(api, {})).groups.length > 0;
      const version = connection.version(api, SAMPLE_VERSION_CAPS[api]);
      const errors = errorsOf(api, await connection.request(api, requests[api], { version }));
      return !errors.some((error) => error.endsWith('AUTHORIZATION_FAILED'));
    }

    for (const api of Object.keys(requests) as ProtectedApi[]) {
      // Transactions exist only behind a gateway.
      if (api === 'TxnOffsetCommit') continue;
      it(`${api} needs exactly the declared rights`, async () => {
        const declared = Object.entries(traitsOf(api).rights).map((entry) => entry.join(' '));
        expect(await isAllowed(api, declared)).to.equal(true);
        expect(await isAllowed(api, [])).to.equal(false);
        const isOneEnough = ['ListGroups', 'CreateTopics', 'DeleteTopics'].includes(api);
        for (const withheld of declared) {
          expect(
            await isAllowed(
              api,
              declared.filter((right) => right !== withheld),
            ),
            withheld,
          ).to.equal(isOneEnough);
        }
      });
    }
  });
});
