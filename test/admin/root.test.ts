import { get, type IncomingMessage } from 'node:http';
import { expect } from 'chai';
import type { AdminOptions } from '../../src/admin/server.ts';
import { Secret } from '../../src/lib/secret.ts';
import { AdminFixture } from '../support/server/admin-fixture.ts';

const BROWSER = { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' };
const OTHER_CLIENTS = [
  {},
  { accept: '*/*' },
  { accept: 'application/json, text/html' },
  { accept: 'text/html;q=0, */*' },
  { accept: 'text/html, image/gif, image/jpeg, */*; q=0.2', 'user-agent': 'Java/17.0.9' },
];

describe('the root of the admin port', () => {
  let fixture: AdminFixture;
  afterEach(() => fixture.close());

  async function responses(options: Partial<AdminOptions>, path = '/') {
    fixture = await new AdminFixture().open(options);
    return Promise.all(
      [BROWSER, ...OTHER_CLIENTS].map(async (headers) => {
        const response = await new Promise<IncomingMessage>((resolve) =>
          get({ ...fixture.server.address, path, headers, agent: false }, resolve),
        );
        return response.resume().headers.location ?? response.statusCode;
      }),
    );
  }
  const tokens = {
    current: { current: new Secret('a'.repeat(32)), previous: undefined },
    onChange: () => () => {},
  };

  it('redirects only a browser, with a location that keeps a prefix', async () => {
    expect(await responses({})).to.deep.equal(['console/', 200, 200, 200, 200, 200]);
  });

  it('redirects a browser that has no token', async () => {
    expect(await responses({ tokens })).to.deep.equal(['console/', 401, 401, 401, 401, 401]);
  });

  it('opens no other route to a browser', async () => {
    expect(await responses({ tokens }, '/groups')).to.deep.equal(Array(6).fill(401));
  });

  it('does not redirect on the metrics port, which has no console', async () => {
    expect(await responses({ portKind: 'metrics' })).to.deep.equal(Array(6).fill(200));
  });
});
