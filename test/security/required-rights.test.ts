import { expect } from 'chai';
import { routes } from '../../src/gateway/routing.ts';
import { NEEDED_RIGHTS } from '../../src/gateway/security/needed-rights.ts';
import { type ProtectedApi, REQUIRED_RIGHTS } from '../../src/security/required-rights.ts';
import type { Authorizer } from '../../src/server/security/authorizer.ts';
import { createStandalone } from '../../src/server/standalone.ts';
import { apiByKey } from '../../src/wire/apis.ts';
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

const nameOf = (key: number) => apiByKey(key)?.name;

describe('REQUIRED_RIGHTS', () => {
  it('declares every API that a standalone coordinator answers', async () => {
    const { handlers } = createStandalone(await standaloneDependencies());
    expect(Object.keys(REQUIRED_RIGHTS)).to.include.members([...handlers.keys()].map(nameOf));
  });

  it('has probes for every API that a gateway does not just forward', () => {
    const answered = [...routes].filter(
      ([, { handling }]) => !['opaque', 'observe', 'rewrite'].includes(handling),
    );
    expect(['ApiVersions', ...Object.keys(NEEDED_RIGHTS)]).to.include.members(
      answered.map(([key]) => nameOf(key)),
    );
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
        const declared = Object.entries(REQUIRED_RIGHTS[api]).map((entry) => entry.join(' '));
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
