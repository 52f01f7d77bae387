import { expect } from 'chai';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { GatewayFixture } from '../../support/gateway/gateway-fixture.ts';
import { advancing, waitFor } from '../../support/wait-for.ts';

const CHECK_INTERVAL_MS = 600_000;

describe('GroupExpiry', () => {
  let fixture: GatewayFixture;

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    await fixture.heartbeat();
    fixture.setGroupState('Empty');
    await waitFor(
      'the placeholder to leave',
      () => fixture.cluster.group('g').members.length === 0,
    );
  });

  afterEach(() => fixture.stop());

  const exists = () => fixture.running.groups.states.has('g');
  const checks = () => fixture.cluster.broker(1).requests('DescribeGroups').length;
  const runUntil = (description: string, condition: () => boolean) =>
    waitFor(description, condition, advancing(fixture.clock, 2_000));

  it('keeps an empty group for as long as the cluster does', async () => {
    const startMs = fixture.clock.monotonicMs();
    const checksBefore = checks();
    await runUntil('two checks', () => checks() >= checksBefore + 2 || !exists());
    expect(exists()).to.equal(true);
    expect(fixture.clock.monotonicMs() - startMs).to.be.at.least(2 * CHECK_INTERVAL_MS);
    fixture.cluster.groups.delete('g');
    await runUntil('the expiry', () => !exists());
    expect(fixture.cluster.broker(1).requests('DeleteGroups')).to.deep.equal([]);
  });

  it('expires a stored group after a restart', async () => {
    await fixture.restart();
    fixture.cluster.broker(1).on('DescribeGroups', () => ({
      groups: [{ groupId: 'g', errorCode: ERROR_CODES.GROUP_ID_NOT_FOUND }],
    }));
    await runUntil('the expiry', () => !exists());
  });

  for (const error of ['COORDINATOR_LOAD_IN_PROGRESS', 'GROUP_AUTHORIZATION_FAILED'] as const) {
    it(`keeps the group and warns after ${error}`, async () => {
      fixture.cluster.broker(1).on('DescribeGroups', () => ({
        groups: [{ groupId: 'g', groupState: 'Dead', errorCode: ERROR_CODES[error] }],
      }));
      const warning = 'Cannot check whether empty groups have expired';
      await runUntil(
        'the warning',
        () => fixture.running.log.texts('warn').includes(warning) || !exists(),
      );
      expect(exists()).to.equal(true);
    });
  }

  it('does not check a group that has members', async () => {
    const { states } = fixture.running.groups;
    await fixture.heartbeat();
    fixture.setGroupState('Stable');
    states.set('unused', 'Empty');
    const checksBefore = checks();
    await runUntil('the expiry', () => !states.has('unused'));
    const requests = fixture.cluster.broker(1).requests('DescribeGroups').slice(checksBefore);
    expect(requests.flatMap(({ groups }) => groups)).not.to.include('g');
  });
});
