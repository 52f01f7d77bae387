import { hostname } from 'node:os';
import { expect } from 'chai';
import type { InstancesResponse } from '../../src/admin/api/types.ts';
import { instanceRoutes } from '../../src/admin/instance-routes.ts';
import type { AllInstancesScope, InstanceReport } from '../../src/admin/scope.ts';
import type { ShardDirectory } from '../../src/ha/ownership/shard-directory.ts';
import { AdminFixture } from '../support/server/admin-fixture.ts';

describe('the host names in /instances', () => {
  it('has the name of this host', async () => {
    const fixture = await new AdminFixture().open();
    const { body } = await fixture.requestJson('/instances').finally(() => fixture.close());
    expect((body as InstancesResponse).instances[0]).to.include({ hostName: hostname() });
  });

  it("has a peer's name up to a limit, and null for an invalid name or an unreachable peer", () => {
    const report = (row: object) => ({ response: { instances: [row], shards: [] } });
    const reports = new Map<string, InstanceReport<unknown>>([
      ['current', report({ hostName: 'headgate-0' })],
      ['long', report({ hostName: 'x'.repeat(1_000) })],
      ['invalid', report({ hostName: 7 })],
      ['unreachable', { error: 'Timed out' }],
    ]);
    const address = { host: '127.0.0.1', port: 1 };
    const directory = {
      selfId: 'current',
      instances: () =>
        [...reports.keys()].map((id) => ({ id, advertised: address, peer: address })),
    } as unknown as ShardDirectory;
    const scope = instanceRoutes.find(({ path }) => path[0] === 'instances')?.scope;
    const { instances } = (scope as AllInstancesScope).merge({
      reports,
      directory,
      allShards: [],
    }) as { instances: Record<string, unknown>[] };
    expect(instances.map((row) => row['hostName'])).to.deep.equal([
      'headgate-0',
      'x'.repeat(255),
      null,
      null,
    ]);
  });
});
