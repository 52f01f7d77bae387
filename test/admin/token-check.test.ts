import { Readable } from 'node:stream';
import { expect } from 'chai';
import { groupToken } from '../../src/admin/group-token.ts';
import type { Route } from '../../src/admin/route.ts';
import { THIS_INSTANCE } from '../../src/admin/scope.ts';
import { checkToken } from '../../src/admin/token-check.ts';
import type { AdminTokenSet } from '../../src/config/admin-token-files.ts';
import { Secret } from '../../src/lib/secret.ts';
import { AdminFixture } from '../support/server/admin-fixture.ts';
import { waitFor } from '../support/wait-for.ts';

const [ADMIN, READ] = ['admin-secret-0123456789', 'read-secret-0123456789'];

function tokenSet(current: string, readOnly: string): AdminTokenSet {
  return { current: new Secret(current), previous: undefined, readOnly: new Secret(readOnly) };
}

describe('the read-only token', () => {
  const streams: Readable[] = [];
  const undeclared: Route = {
    path: ['undeclared', ':groupId'],
    description: 'a stream that never ends',
    scope: THIS_INSTANCE,
    handle() {
      const body = new Readable({ read() {} });
      body.push('start');
      streams.push(body);
      return { status: 200, contentType: 'text/plain', body };
    },
  };
  const view: Route = { ...undeclared, path: ['view'], acceptsReadToken: true };
  const rejectionOf = (token: string, route: Route) =>
    checkToken(`Bearer ${token}`, tokenSet(ADMIN, READ), route, '/undeclared/orders').rejection;

  it('is refused by a route that does not declare it, even for GET', () => {
    expect(rejectionOf(READ, view)).to.equal(undefined);
    for (const route of [undeclared, { ...undeclared, acceptsGroupToken: true }]) {
      const rejection = rejectionOf(READ, route);
      expect([rejection?.status, rejection?.body.code]).to.deep.equal([403, 'readOnly']);
    }
  });

  it('derives no group token that is accepted', () => {
    const route = { ...undeclared, acceptsGroupToken: true };
    expect(rejectionOf(groupToken(new Secret(ADMIN), 'orders'), route)).to.equal(undefined);
    expect(rejectionOf(groupToken(new Secret(READ), 'orders'), route)).to.include({
      status: 401,
      message:
        'The group token was derived from the read-only token. Only admin.token can derive one.',
    });
  });

  it('loses its streams when it is replaced, and keeps only views if it was the admin token', async () => {
    let notify = (_: AdminTokenSet): void => {};
    const tokens = {
      current: tokenSet(ADMIN, READ),
      onChange(listener: typeof notify) {
        notify = listener;
      },
    };
    const fixture = await new AdminFixture().open({ tokens, apiRoutes: [undeclared, view] });
    const responses: Response[] = [];
    try {
      for (const [token, path] of [
        [ADMIN, 'view'],
        [ADMIN, 'undeclared/orders'],
        [READ, 'view'],
      ]) {
        const url = `http://127.0.0.1:${fixture.server.address.port}/${path}`;
        responses.push(await fetch(url, { headers: { authorization: `Bearer ${token}` } }));
      }
      const access = responses.map(({ headers }) => headers.get('headgate-access'));
      expect(access).to.deep.equal([null, null, 'read-only']);
      tokens.current = tokenSet(`new-${ADMIN}`, ADMIN);
      notify(tokens.current);
      await waitFor('the streams to end', () => streams.slice(1).every((each) => each.destroyed));
      expect(streams.map(({ destroyed }) => destroyed)).to.deep.equal([false, true, true]);
    } finally {
      for (const stream of streams) stream.destroy();
      await fixture.close();
    }
  });
});
