import { expect } from 'chai';
import { ERROR_CODES } from '../../src/wire/errors.ts';
import { GatewayFixture } from '../support/gateway/gateway-fixture.ts';

const KRAFT = { feature: 'kraft.version', maxVersionLevel: 1 };
const streamsAt = (maxVersionLevel: number) => ({ feature: 'streams.version', maxVersionLevel });

describe('UpdateFeatures through a gateway', () => {
  let fixture: GatewayFixture;
  const forwarded = () => fixture.cluster.broker(1).requests('UpdateFeatures');
  const update = async (version: number, ...featureUpdates: object[]) =>
    (await fixture.running.client(1)).call('UpdateFeatures', version, { featureUpdates });

  beforeEach(async () => {
    fixture = await GatewayFixture.start();
    fixture.cluster.broker(1).on('UpdateFeatures', () => ({}));
  });
  afterEach(() => fixture.stop());

  it('rejects a whole request that would change streams.version, and names the setting', async () => {
    for (const version of [0, 1, 2]) {
      const { errorCode, errorMessage, results } = await update(version, KRAFT, streamsAt(0));
      expect(errorCode).to.equal(ERROR_CODES.INVALID_UPDATE_VERSION);
      expect(errorMessage).to.include('group.coordinator.rebalance.protocols');
      expect(results).to.deep.equal(
        (version < 2 ? ['kraft.version', 'streams.version'] : []).map((feature) => ({
          feature,
          errorCode,
          errorMessage,
        })),
      );
    }
    expect(forwarded()).to.deep.equal([]);
  });

  it('forwards other features, and the level that the gateway already reports', async () => {
    expect((await update(2, KRAFT)).errorCode).to.equal(ERROR_CODES.NONE);
    expect((await update(2, KRAFT, streamsAt(1))).errorCode).to.equal(ERROR_CODES.NONE);
    expect(forwarded().map(({ featureUpdates }) => featureUpdates.length)).to.deep.equal([1, 2]);
  });
});
