/** Probes of the undo file, the XState chart and the group configs. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RESOURCE_TYPE, withDeployment } from './scenario.ts';
import type { Probe } from './snapshot.ts';

type XStateMachine = { initial: string; states: Record<string, unknown> };

export const COMMAND_PROBES: Record<string, Probe> = {
  /** An operator can keep an undo file across a rollback, so the text that is written is pinned too. */
  'undo-file': (build) =>
    withDeployment('standalone', (settings, dataDir) =>
      build.serve(settings, async ({ client, port }) => {
        const topics = [{ name: 'input', numPartitions: 3, replicationFactor: 1 }];
        await client.call('CreateTopics', 7, { topics });
        const partitions = [0n, 2n ** 53n + 1n].map((committedOffset, partitionIndex) => ({
          partitionIndex,
          committedOffset,
        }));
        const commit = { groupId: 'g', topics: [{ name: 'input', partitions }] };
        await client.call('OffsetCommit', 8, commit);
        const reset = async (...flags: string[]) => {
          const bootstrap = `--bootstrap=127.0.0.1:${port}`;
          await build.run(['groups', 'reset-offsets', 'g', bootstrap, '--execute', ...flags]);
          const request = { groups: [{ groupId: 'g', topics: null }] };
          const { groups } = await client.call('OffsetFetch', 8, request);
          return groups[0]?.topics[0]?.partitions.map(
            ({ partitionIndex, committedOffset }) => `${partitionIndex}: ${committedOffset}`,
          );
        };
        const file = join(dataDir, '../undo.csv');
        return {
          afterReset: await reset('--topic=input', '--to-offset=7', `--export-undo=${file}`),
          text: await readFile(file, 'utf8'),
          afterUndo: await reset(`--from-file=${file}`),
        };
      }),
    ),

  async 'xstate-chart'(build) {
    const machine = await build.json<XStateMachine>(['visualize', 'member', '--format=xstate']);
    return {
      keys: new Set(Object.keys(machine)),
      initial: machine.initial,
      states: new Set(Object.keys(machine.states)),
    };
  },

  'group-configs': (build) =>
    withDeployment('standalone', (settings) =>
      build.serve(settings, async ({ client }) => {
        const group = { resourceType: RESOURCE_TYPE.group, resourceName: 'g' };
        const value = 'noFirstCommit,possibleRestoration';
        const configs = [{ name: 'streams.diagnosis.silenced.causes', value }];
        await client.call('IncrementalAlterConfigs', 1, { resources: [{ ...group, configs }] });
        const resources = [{ ...group, configurationKeys: null }];
        const { results } = await client.call('DescribeConfigs', 4, { resources });
        return Object.fromEntries(
          results[0]?.configs.map(({ name, value }) => [name, value]) ?? [],
        );
      }),
    ),
};
