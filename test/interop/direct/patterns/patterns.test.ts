/** Applications in direct mode whose sources are patterns. */

import { extendedSuite } from '../../../support/extended.ts';
import { defineScenarios } from '../scenarios.ts';
import { useCluster } from '../use-cluster.ts';
import { migration, moves, repartition } from './operation-scenarios.ts';
import {
  deletion,
  join,
  queries,
  resetPolicy,
  waiting,
  wider,
  widerWithState,
} from './topic-scenarios.ts';

const selection = (prefix: string) => [
  waiting(`${prefix}-waiting`),
  deletion(`${prefix}-deletion`, 'exactly-once'),
  wider(`${prefix}-wider`),
  migration(`${prefix}-rolling`, 'at-least-once', true),
];

extendedSuite('source patterns on Kafka 4.4.0', function () {
  this.timeout(600_000);
  const cluster = useCluster('4.4.0', '4.4.0', '4.3.2');

  describe('while topics change', () => {
    const scenarios = [
      waiting('waiting'),
      deletion('deletion-eos', 'exactly-once'),
      deletion('deletion-alo', 'at-least-once'),
      wider('wider'),
      widerWithState('stateful'),
      resetPolicy('latest', { config: { 'auto.offset.reset': 'latest' } }),
      resetPolicy('own-policy', { reset: 'latest' }),
      join('join'),
      queries('queries'),
    ];
    defineScenarios(scenarios, () => cluster());
  });

  describe('while tasks move', () => {
    const scenarios = [
      moves('moves-eos', 'exactly-once'),
      moves('moves-alo', 'at-least-once'),
      repartition('repartition'),
      migration('stop-eos', 'exactly-once', false),
      migration('stop-alo', 'at-least-once', false),
      migration('rolling-eos', 'exactly-once', true),
      migration('rolling-alo', 'at-least-once', true),
    ];
    defineScenarios(scenarios, () => cluster());
  });

  describe('with Kafka Streams 4.3.2', () => {
    defineScenarios(selection('v43'), () => cluster(1));
  });
});

extendedSuite('source patterns on Kafka 3.9.2', function () {
  this.timeout(600_000);
  const cluster = useCluster('3.9.2', '4.4.0');
  defineScenarios(selection('v39'), () => cluster());
});
