/** Findings about the topics that keep an application from running. */

import { truncateList } from '../../../../machines/lib/truncate-list.ts';
import { ApiError } from '../../../../machines/model/errors.ts';
import type { Behaviour } from '../../../../machines/model/profile.ts';
import type { TopicsView } from '../../../../machines/model/topics.ts';
import type { Topology } from '../../../../machines/model/topology.ts';
import { configureTopology } from '../../../../machines/topology/internal-topics.ts';
import { describeMarkedLoss } from '../../../../machines/topology/lost-topics.ts';
import { requiredTopics } from '../../../../machines/topology/topology.ts';
import { GATEWAY_FLAGS } from '../../../lib/gateway-flags.ts';
import type { TopicLookup } from '../../../topology-view/view.ts';
import { type DiagnosisInput, type Draft, toClause } from './finding.ts';

/** The result for an empty streams group, with what it was computed from. */
export type TopicCheck = {
  readonly topology: Topology;
  readonly partitionCounts: string;
  readonly finding: Draft | undefined;
};

/** The mark is stored with the group, so this finding outlasts its members and a failover. */
export function lostTopic({ group, behaviour }: DiagnosisInput): Draft | undefined {
  const loss = describeMarkedLoss(group, behaviour);
  if (loss === undefined) return undefined;
  // Only a join reads the commits that show a reset.
  const advice = `${loss.remedy} After a reset, this finding stays until the application starts.`;
  return { kind: 'lostTopic', severity: 'error', text: toClause(loss.cause), advice };
}

export function missingTopics(text: string): Draft {
  return {
    kind: 'missingTopics',
    severity: 'error',
    text,
    advice: 'Create the topics, or correct their names in the application.',
  };
}

/** @param isEveryInput An application that has been retired with all its inputs is no problem. */
export function missingSources(names: readonly string[], isEveryInput: boolean): Draft {
  const finding = missingTopics(`source topics are missing: ${truncateList(names)}`);
  if (!isEveryInput) return finding;
  const advice = `${finding.advice} If it has been retired, delete the group, which discards its offsets.`;
  return { ...finding, severity: 'info', advice };
}

/**
 * Adds to the advice for missing topics that Kafka Streams needs a gateway. If the user only created
 * the topics on a standalone server, the application would run without ever reading a record.
 */
export function withStandaloneAdvice(finding: Draft, { isStandalone }: DiagnosisInput): Draft {
  if (!isStandalone || finding.kind !== 'missingTopics') return finding;
  const advice = `${finding.advice} A Kafka Streams application also needs a cluster, because standalone mode serves no records: restart Headgate with "${GATEWAY_FLAGS}", where HOST:PORT is a broker.`;
  return { ...finding, advice };
}

export function mispartitionedTopics(text: string): Draft {
  return {
    kind: 'mispartitionedTopics',
    severity: 'error',
    text,
    advice:
      'Kafka Streams stops on this error. Topics that are joined need equal partition counts. If a source topic has grown, stop all instances, and add the same partitions to the internal topics; a key that moves then starts without its state. Or reset the application, but only if its input is still complete: that discards all state and the records in repartition topics, and repeats the output. If a changelog was deleted and created again, keep the state directories, which may hold the only copy of its state.',
  };
}

/**
 * Checks an empty streams group's topology against the current topics, which the coordinator does
 * only in a heartbeat. It repeats the work only if a partition count has changed.
 *
 * @param declared The topology as the members sent it.
 * @param topology The same with the last known matches of its patterns.
 */
export function checkTopics(
  declared: Topology,
  topology: Topology,
  last: TopicCheck | undefined,
  { topics, behaviour }: { readonly topics: TopicLookup; readonly behaviour: Behaviour },
): TopicCheck | undefined {
  const names = requiredTopics(topology);
  if (topics.isCached?.(names) === false) return undefined;
  const view = topics.view();
  const partitionCounts = names.map((name) => view.topic(name)?.partitionCount).join();
  if (last?.topology === topology && last.partitionCounts === partitionCounts) return last;
  const isMissing = (name: string): boolean => view.topic(name) === undefined;
  // Patterns are not matched again without a member, so only a named topic can be missing.
  const missing = [...new Set(sourcesOf(declared))].filter(isMissing).sort();
  const finding =
    missing.length > 0
      ? missingSources(missing, sourcesOf(topology).every(isMissing))
      : mismatchIn(topology, view, behaviour);
  return { topology, partitionCounts, finding };
}

function sourcesOf({ subtopologies }: Topology): readonly string[] {
  return subtopologies.flatMap(({ sourceTopics }) => sourceTopics);
}

function mismatchIn(topology: Topology, view: TopicsView, behaviour: Behaviour): Draft | undefined {
  try {
    const { problem } = configureTopology(topology, view, behaviour);
    return problem?.status === 'INCORRECTLY_PARTITIONED_TOPICS'
      ? mispartitionedTopics(toClause(problem.detail))
      : undefined;
  } catch (error) {
    // The topology is invalid whichever topics exist, and a member that joins is told so.
    if (error instanceof ApiError) return undefined;
    throw error;
  }
}
