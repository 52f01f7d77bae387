import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { shardOf } from '../../machines/model/ids.ts';
import type { AdminDependencies } from '../../src/admin/dependencies.ts';
import { HTTP_ERROR_CODES } from '../../src/admin/http-error.ts';
import { AdminCalls } from '../../src/admin/relay/admin-calls.ts';
import { routesFor } from '../../src/admin/routes.ts';
import type { AdminOptions } from '../../src/admin/server.ts';
import type { ShardOwners } from '../../src/ha/relay/shard-owners.ts';
import { projectRoot } from '../support/oracle.ts';
import { AdminFixture, SHARDS, shardStatus } from '../support/server/admin-fixture.ts';

describe('the code of an admin error', () => {
  let fixture: AdminFixture;
  beforeEach(() => {
    fixture = new AdminFixture();
  });
  afterEach(() => fixture.close());

  async function post(path: string): Promise<readonly [number, unknown]> {
    const { host, port } = fixture.server.address;
    const headers = { 'content-type': 'application/json' };
    const url = `http://${host}:${port}/groups/${path}`;
    const response = await fetch(url, { method: 'POST', headers, body: '{}' });
    return [response.status, ((await response.json()) as { code?: string }).code];
  }

  it('tells the failures of a rebalance and of a hand-back apart', async () => {
    await fixture.open({
      rebalance: async (groupId) => ({
        kind: groupId === 'orders' ? 'notReady' : 'unknownGroup',
        message: 'Refused',
      }),
      migrations: {
        notFoundMessage: (groupId: string) => (groupId === 'old' ? 'It is classic' : undefined),
        handBack: async (groupId: string) =>
          groupId === 'orders' ? [{ kind: 'policy', text: 'Not allowed.', remedy: null }] : [],
        status: async () => undefined,
      } as unknown as NonNullable<AdminOptions['migrations']>,
    });
    expect(await post('orders/rebalance')).to.deep.equal([409, 'notReady']);
    expect(await post('none/rebalance')).to.deep.equal([404, 'unknownGroup']);
    expect(await post('old/rebalance')).to.deep.equal([404, 'classicGroup']);
    expect(await post('orders/migration/hand-back')).to.deep.equal([409, 'handBackBlocked']);
    expect(await post('none/migration/hand-back')).to.deep.equal([404, 'unknownGroup']);
  });

  it('names a standalone coordinator and a shard that is not loaded', async () => {
    await fixture.open();
    expect(await post('orders/migration/hand-back')).to.deep.equal([409, 'notGateway']);
    const shard = shardOf('orders', SHARDS);
    fixture.shards = fixture.shards.with(shard, shardStatus(shard, 'loading'));
    expect(await post('orders/drain')).to.deep.equal([503, 'unavailable']);
  });

  it('is part of the response to another instance', async () => {
    await fixture.open();
    const start = async () => ({ kind: 'refused', reason: 'lastProcess', message: 'Refused' });
    const dependencies = { drains: { start } } as unknown as AdminDependencies;
    const local = { routes: routesFor('admin'), dependencies, fingerprint: async () => [] };
    const owners = { servesAll: () => true } as unknown as ShardOwners;
    const { admin } = new AdminCalls(local, owners, fixture.log).handlers();
    const request = Buffer.from('{"url":"/groups/orders/drain","body":{"hosts":["a"]}}');
    const params = { shards: [], route: 'groups/:groupId/drain', request };
    const response = (await admin?.(params, undefined as never))?.response;
    expect([response?.status, JSON.parse(String(response?.body))]).to.deep.equal([
      409,
      { error: 'Refused', code: 'lastProcess' },
    ]);
  });

  it('is listed in /openapi.json and in the manual', async () => {
    await fixture.open();
    const { components } = JSON.parse((await fixture.request('/openapi.json')).body);
    expect(components.schemas.Error.properties.code.examples).to.deep.equal(HTTP_ERROR_CODES);
    const page = readFileSync(join(projectRoot, 'docs/reference/admin-api.md'), 'utf8');
    expect(page.match(/(?<=^\| `)\w+(?=` \| \d{3} \|)/gm)).to.deep.equal(HTTP_ERROR_CODES);
  });
});
