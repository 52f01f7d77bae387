import { extendedSuite } from '../../support/extended.ts';
import { skipWithoutRelease } from '../../support/released-build.ts';
import { ALL_CUT_OFF, FAILOVER, ownerCutOff } from './balanced-instances.ts';
import { defineScenarios } from './scenarios.ts';
import {
  EMPTY_STORE,
  HIDDEN_TOPIC_ID,
  OTHER_SHARD_COUNT,
  REWRITTEN_CLUSTER_ID,
  STANDALONE,
  slowResponses,
} from './unusable-headgate.ts';
import { useCluster } from './use-cluster.ts';

extendedSuite('an unusable Headgate, on Kafka 4.4 with Kafka Streams 4.4 and 4.3', () => {
  before(function () {
    skipWithoutRelease(this);
  });
  const cluster = useCluster('4.4.0', '4.4.0', { version: '4.3.2', hasReleasedLibrary: true });
  const released = ownerCutOff('cut-owner-released', 'the released library');
  defineScenarios(
    [OTHER_SHARD_COUNT, FAILOVER, HIDDEN_TOPIC_ID, ALL_CUT_OFF, released],
    (scenario) => cluster(scenario === released ? 1 : 0),
  );
});

extendedSuite('an unusable Headgate, on Kafka 3.9 with Kafka Streams 4.2', () => {
  const cluster = useCluster('3.9.2', '4.2.2');
  defineScenarios(
    [
      ownerCutOff('cut-owner', 'the current library'),
      STANDALONE,
      REWRITTEN_CLUSTER_ID,
      EMPTY_STORE,
      slowResponses('slow'),
    ],
    () => cluster(),
  );
});
