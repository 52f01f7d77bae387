import { expect } from 'chai';
import { handleIncrementalAlterConfigs } from '../../../src/server/handlers/alter-configs.ts';
import { handleListConfigResources } from '../../../src/server/handlers/describe-configs.ts';
import { incoming } from '../../support/server/incoming.ts';
import { standaloneDependencies } from '../../support/server/standalone-dependencies.ts';

const TOPIC = 2;
const BROKER = 4;
const GROUP = 32;
const SET = 0;

describe('handleListConfigResources()', () => {
  async function list(resourceTypes: readonly number[], version = 1) {
    const dependencies = await standaloneDependencies({}, { topics: { in: 1 } });
    const standbys = { name: 'streams.num.standby.replicas', configOperation: SET, value: '1' };
    const resources = [{ resourceType: GROUP, resourceName: 'g', configs: [standbys] }];
    await handleIncrementalAlterConfigs(dependencies)(
      { validateOnly: false, resources },
      incoming(1),
    );
    const response = await handleListConfigResources(dependencies)(
      { resourceTypes },
      incoming(version),
    );
    return [
      response.errorCode ?? 0,
      (response.configResources ?? []).map(({ resourceType, resourceName }) => [
        resourceType,
        resourceName,
      ]),
    ];
  }

  it('lists the groups that have overrides', async () => {
    expect(await list([GROUP])).to.deep.equal([0, [[GROUP, 'g']]]);
  });

  it('lists all resources for an empty type filter, and none in version 0', async () => {
    expect(await list([])).to.deep.equal([
      0,
      [
        [TOPIC, 'in'],
        [BROKER, '1'],
        [GROUP, 'g'],
      ],
    ]);
    expect(await list([], 0)).to.deep.equal([0, []]);
  });

  it('returns UNSUPPORTED_VERSION for an unknown resource type', async () => {
    expect(await list([GROUP, 77])).to.deep.equal([35, []]);
  });
});
