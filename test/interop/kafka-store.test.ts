import { KAFKA_VERSION } from '../support/kafka/java-program.ts';
import { type SecureCluster, startSecureCluster } from '../support/kafka/secure-cluster.ts';
import { oracleSkipReason, type RealBroker, startKafka } from '../support/oracle.ts';
import {
  KAFKA_STORE_BROKER_SETTINGS,
  kafkaStoreCases,
  securedKafkaStoreCases,
} from './kafka-store-cases.ts';
import { slowKafkaStoreCases } from './kafka-store-slow-cases.ts';

const IS_EXTENDED = process.env['TEST_EXTENDED'] === '1';
const OLDER_VERSIONS = IS_EXTENDED ? ['3.9.2', '2.8.2'] : [];

describe('the Kafka store', function () {
  this.timeout(180_000);

  before(function () {
    const skipReason = oracleSkipReason();
    if (skipReason === undefined) return;
    console.log(`      skipped: ${skipReason}`);
    this.skip();
  });

  describe(`on a secured Kafka ${KAFKA_VERSION}`, () => {
    let cluster: SecureCluster;
    before(async () => {
      cluster = await startSecureCluster(KAFKA_VERSION, KAFKA_STORE_BROKER_SETTINGS);
    });
    after(() => cluster?.stop());
    securedKafkaStoreCases(() => cluster);
  });

  if (IS_EXTENDED) slowKafkaStoreCases();

  for (const version of OLDER_VERSIONS) {
    describe(`on Kafka ${version}`, () => {
      let broker: RealBroker;
      before(async () => {
        broker = await startKafka(version, KAFKA_STORE_BROKER_SETTINGS);
      });
      after(() => broker?.stop());
      kafkaStoreCases(() => ({ bootstrap: broker.address }));
    });
  }
});
