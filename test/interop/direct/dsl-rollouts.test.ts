import { extendedSuite } from '../../support/extended.ts';
import { ON_KAFKA_3, ON_KAFKA_4 } from './dsl-scenarios.ts';
import { defineScenarios } from './scenarios.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('everyday DSL changes to running applications on Kafka 4.4', () => {
  const cluster = useCluster('4.4.0', '4.4.0');
  defineScenarios(ON_KAFKA_4, () => cluster());
});

extendedSuite('everyday DSL changes to running applications on Kafka 3.9', () => {
  const cluster = useCluster('3.9.2', '4.4.0');
  defineScenarios(ON_KAFKA_3, () => cluster());
});
