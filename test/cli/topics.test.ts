import { expect } from 'chai';
import { startCoordinator } from '../../src/library/embedded.ts';
import type { Coordinator } from '../../src/library/embedded-api.js';
import { FakeIo } from '../support/fake-io.ts';

describe('topics', () => {
  const io = new FakeIo();
  let server: Coordinator;
  const topics = (args: string) =>
    io.run('topics', ...args.split(' '), '--bootstrap', server.bootstrap);

  before(async () => {
    server = await startCoordinator({
      settings: { port: 0, 'admin.port': 'off', store: 'memory' },
    });
    expect(await topics('create orders --partitions 3 --config cleanup.policy=compact')).to.equal(
      0,
    );
    expect(await topics('create audit')).to.equal(0);
  });

  after(() => server.close());

  it('lists topics by name', async () => {
    await topics('list');
    expect(io.output.split('\n')).to.deep.equal([
      'TOPIC   PARTITIONS  REPLICATION-FACTOR',
      'audit   1           1',
      'orders  3           1',
      '',
    ]);
  });

  it('accepts an existing topic with --if-not-exists', async () => {
    expect(await topics('create orders --if-not-exists --json')).to.equal(0);
    expect(JSON.parse(io.output)).to.deep.equal({ name: 'orders', created: false });
  });

  for (const [args, code, message] of [
    ['orders', 1, 'TOPIC_ALREADY_EXISTS'],
    ['a/b --if-not-exists', 1, 'INVALID_TOPIC_EXCEPTION'],
    ['new --config compact', 2, 'expected key=value'],
    ['new --replication-factor 65537', 2, 'at most 32767'],
  ] as const) {
    it(`rejects create ${args}`, async () => {
      expect(await topics(`create ${args}`)).to.equal(code);
      expect(io.errors).to.contain(message);
    });
  }
});
