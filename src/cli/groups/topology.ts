/** The `groups topology` command. It fetches JSON from the admin API and renders it locally. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import type { TopologyVersionsResponse } from '../../admin/topology-routes.ts';
import type { HostPort } from '../../lib/host-port.ts';
import type { TopologyDiff } from '../../topology-view/diff.ts';
import {
  renderTopology,
  TOPOLOGY_FORMATS,
  type TopologyFormat,
} from '../../topology-view/render/render-topology.ts';
import { LayoutError } from '../../topology-view/render/svg.ts';
import { diffText } from '../../topology-view/render/text.ts';
import type { GroupTopology } from '../../topology-view/view.ts';
import { CommandError, type CommandIo } from '../command-io.ts';
import { fetchAdmin } from '../fetch-admin.ts';
import { adminOption, parsePositiveInteger } from '../flags.ts';
import { selectFormat, writeOutput } from '../output/output-file.ts';
import { formatJson, formatTable } from '../output/table.ts';

type TopologyFlags = {
  readonly admin: HostPort;
  readonly format?: TopologyFormat;
  readonly out?: string;
  readonly version?: number;
  readonly history?: true;
  /** True if the option has no argument. */
  readonly diff?: true | URLSearchParams;
};

export function addTopologyCommand(groups: Command, io: CommandIo): void {
  groups
    .command('topology <group>')
    .description("print or draw a group's topology, or compare two versions of it")
    .addOption(adminOption())
    .addOption(
      new Option(
        '--format <format>',
        'output format; by default from the --out extension, or text',
      ).choices(TOPOLOGY_FORMATS),
    )
    .addOption(new Option('--json', 'same as --format json').implies({ format: 'json' }))
    .option('--out <file>', 'write to a file instead of standard output')
    .option(
      '--version <number>',
      'show a stored version instead of the current one',
      parsePositiveInteger,
    )
    .addOption(new Option('--history', 'list the stored versions').conflicts(['version', 'diff']))
    .addOption(
      new Option('--diff [from..to]', 'compare two versions (default: the last two)')
        .argParser(parseRange)
        .conflicts('version'),
    )
    .action(async (groupId: string, flags: TopologyFlags) => {
      const path = `/groups/${encodeURIComponent(groupId)}/topology`;
      const write = (subject: string, text: string) =>
        writeOutput(text, { out: flags.out, subject }, io);
      if (flags.history) write('the versions', await fetchHistory(path, flags));
      else if (flags.diff) write('the difference', await fetchDiff(path, flags));
      else write('the topology', await fetchTopology(path, flags));
    });
}

function parseRange(text: string): URLSearchParams {
  const [, from, to] = /^(\d{1,9})(?:\.\.(\d{1,9}))?$/.exec(text) ?? [];
  if (from === undefined)
    throw new InvalidArgumentError('Expected FROM or FROM..TO, such as 1..3.');
  return new URLSearchParams(to === undefined ? { from } : { from, to });
}

async function fetchTopology(path: string, flags: TopologyFlags): Promise<string> {
  const format = selectFormat(flags, TOPOLOGY_FORMATS);
  const query = flags.version === undefined ? '' : `?version=${flags.version}`;
  const view = await fetchAdmin<GroupTopology>(flags.admin, path + query);
  if (format === 'json') return formatJson(view);
  return renderTopology(view, format).catch((error: unknown) => {
    throw error instanceof LayoutError ? new CommandError(error.message) : error;
  });
}

async function fetchDiff(path: string, flags: TopologyFlags): Promise<string> {
  const format = selectFormat(flags, ['text', 'json']);
  const query = flags.diff === true ? '' : `?${flags.diff}`;
  const diff = await fetchAdmin<TopologyDiff>(flags.admin, `${path}/diff${query}`);
  return format === 'json' ? formatJson(diff) : diffText(diff);
}

async function fetchHistory(path: string, flags: TopologyFlags): Promise<string> {
  const format = selectFormat(flags, ['text', 'json']);
  const history = await fetchAdmin<TopologyVersionsResponse>(flags.admin, `${path}/versions`);
  if (format === 'json') return formatJson(history);
  if (history.versions.length === 0) return 'The group has no stored description\n';
  return formatTable(
    ['VERSION', 'TOPOLOGY-EPOCH', 'STORED', 'SUBTOPOLOGIES', 'NODES'],
    history.versions.map(({ version, topologyEpoch, storedAtMs, subtopologies, nodes }) => [
      version === history.current ? `${version} (current)` : String(version),
      String(topologyEpoch),
      storedAtMs === null ? '-' : new Date(storedAtMs).toISOString(),
      String(subtopologies),
      String(nodes),
    ]),
  );
}
