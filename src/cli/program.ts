import { Command, Option } from 'commander';
import { charts } from '../../machines/charts/index.ts';
import { CHART_FORMATS, type ChartFormat } from '../charts/render-chart.ts';
import type { AdminClient } from '../client/admin.ts';
import { type SettingName, settingsByName } from '../config/definitions.ts';
import { formatDefault } from '../config/settings-docs.ts';
import type { HostPort } from '../lib/host-port.ts';
import { VERSION } from '../lib/version.ts';
import { addAdminCredentialOptions, applyAdminCredentials } from './admin-credentials.ts';
import { addAssignCommand } from './assign/command.ts';
import { BENCHMARKS, runBenchmark } from './bench.ts';
import { codecKeys, runCodec } from './codec.ts';
import { applyCommandConfig } from './command-config.ts';
import type { CommandIo } from './command-io.ts';
import { type DemoFlags, demo } from './demo.ts';
import {
  adminOption,
  applyAddressVariables,
  listOption,
  oneOf,
  rejectDuplicateOptions,
  requireFileNames,
} from './flags.ts';
import { addAcceptLossCommand } from './groups/accept-loss.ts';
import { addClientCommand, type ClientFlags, withAdminClient } from './groups/client-command.ts';
import { deleteGroups } from './groups/delete-groups.ts';
import { addDeleteInternalTopicsCommand } from './groups/delete-internal-topics.ts';
import { addDeleteOffsetsCommand } from './groups/delete-offsets.ts';
import { addDrainCommand } from './groups/drain.ts';
import { configureGroup, type GroupConfigFlags, parseChanges } from './groups/group-config.ts';
import { type GroupSource, withGroupSource } from './groups/group-source.ts';
import {
  describeAllGroups,
  describeGroup,
  type OutputOptions,
  showMembers,
  showOffsets,
} from './groups/groups.ts';
import { addLagCommand } from './groups/lag.ts';
import { listGroups, parseStates } from './groups/list.ts';
import { addMigrationCommand } from './groups/migration.ts';
import { addRebalanceCommand } from './groups/rebalance.ts';
import { addResetOffsetsCommand } from './groups/reset-offsets.ts';
import { addTokenCommand } from './groups/token.ts';
import { addTopologyCommand } from './groups/topology.ts';
import { addWhyCommand } from './groups/why.ts';
import { addInstancesCommand } from './instances.ts';
import type { ConfigFlags } from './load-config.ts';
import { type PrintConfigFlags, printConfig } from './print-config.ts';
import { serve } from './serve.ts';
import { exitWhenOutputCloses } from './stop-signal.ts';
import { addStoreCommand } from './store.ts';
import { addTopicsCommand } from './topics.ts';
import { addUsageAdvice } from './usage-advice.ts';
import { addUsersCommand } from './users/command.ts';
import { visualize } from './visualize.ts';

/** Builds the command tree. Its `parseAsync` rejects on any error instead of exiting. */
export function buildProgram(io: CommandIo): Command {
  const program = new Command('headgate')
    .description(
      'A Kafka Streams group coordinator (KIP-1071) that runs standalone or as a gateway to a Kafka cluster.',
    )
    .version(VERSION, '--version', 'print the version')
    .configureOutput({ writeOut: io.out, writeErr: io.err })
    .exitOverride()
    .enablePositionalOptions()
    .showHelpAfterError('(use --help for usage)');
  addServe(program, io);
  addConfig(program, io);
  addGroups(program, io);
  addTopicsCommand(program, io);
  addInstancesCommand(program, io);
  addStoreCommand(program, io);
  addUsersCommand(program, io);
  addVisualize(program, io);
  addBench(program);
  addAssignCommand(program, io);
  program
    .command('demo')
    .description('run a few scripted rebalances and sum them up')
    .option('--keep', 'keep running until Ctrl-C, with a stateful group to watch in the console')
    .action((flags: DemoFlags) => demo(flags, io));
  program
    .command('codec')
    .description('convert Kafka messages between bytes and JSON lines (reads standard input)')
    .option('--keys', 'print the supported API keys')
    .action(async ({ keys }: { keys?: true }) => {
      exitWhenOutputCloses(io);
      if (keys === true) io.out(`${JSON.stringify(codecKeys())}\n`);
      else await runCodec(process.stdin, process.stdout);
    });
  addAdminCredentialOptions(program);
  rejectDuplicateOptions(program);
  requireFileNames(program);
  addUsageAdvice(program);
  program.hook('preAction', (_, command) => applyAddressVariables(command, io.environment));
  program.hook('preAction', (_, command) => applyAdminCredentials(command, io.environment));
  program.hook('preAction', (_, command) => applyCommandConfig(command, io));
  return program;
}

/** Adds flags for common settings, with help text from the setting definitions. */
function withConfigFlags(command: Command): Command {
  const addSettingFlag = (flags: string, name: SettingName) => {
    const { about, unit } = settingsByName[name];
    const text = formatDefault(settingsByName[name]).replaceAll('`', '');
    command.option(
      flags,
      `${about} (setting: ${name}${unit === undefined ? '' : `, in ${unit}`}, default: ${text})`,
    );
  };
  command.option('--config <file>', 'Read settings from a properties file.');
  command.addOption(listOption('--set <key=value>', 'Override a setting (repeatable).'));
  addSettingFlag('--host <host>', 'host');
  addSettingFlag('--port <number>', 'port');
  addSettingFlag('--admin-port <number|off>', 'admin.port');
  addSettingFlag('--data-dir <directory>', 'data.dir');
  addSettingFlag('--upstream <host:port,..>', 'upstream.bootstrap.servers');
  addSettingFlag('--upstream-config <file>', 'upstream.config');
  addSettingFlag('--fail-fast', 'upstream.fail.fast');
  return command.addHelpText('after', '\nRun "headgate config --markdown" to list all settings.');
}

function addServe(program: Command, io: CommandIo): void {
  withConfigFlags(program.command('serve'))
    .description('run the coordinator')
    .action((flags: ConfigFlags) => serve(flags, io));
}

function addConfig(program: Command, io: CommandIo): void {
  withConfigFlags(program.command('config'))
    .description('validate the settings and print each value with its source')
    .addOption(
      new Option(
        '--check',
        'Fail if a file would keep "serve" from starting, and omit the table.',
      ).conflicts('markdown'),
    )
    .option('--markdown', 'Print the settings reference as Markdown.')
    .option('--json', 'Print JSON instead of a table.')
    .action((flags: PrintConfigFlags) => printConfig(flags, io));
}

type GroupsContext = OutputOptions & { readonly client: AdminClient };

function addGroups(program: Command, io: CommandIo): void {
  const groups = program
    .command('groups')
    .description('inspect, configure, drain and delete groups');
  const addSubcommand = (usage: string, description: string) =>
    addClientCommand(groups, usage, description);
  const withClient = (flags: ClientFlags, action: (context: GroupsContext) => Promise<void>) =>
    withAdminClient(flags, (client) => action({ client, io, json: flags.json === true }));
  const withSource = (
    flags: ClientFlags,
    action: (source: GroupSource, options: OutputOptions) => Promise<void>,
  ) => withGroupSource(flags, io, (source) => action(source, { io, json: flags.json === true }));
  addSubcommand('list', 'list applications with their verdict, lag and diagnosis')
    .option('--all', 'include other group types')
    .option('--state [states]', 'only groups in these states, such as Stable,NotReady', parseStates)
    .action((flags: ClientFlags & { all?: true; state?: true | readonly string[] }) =>
      withSource(flags, (source, options) =>
        listGroups(source, {
          ...options,
          all: flags.all === true,
          states: flags.state === true ? undefined : flags.state,
        }),
      ),
    );
  addSubcommand('describe [group]', "show a group's state, diagnosis, lag and topology")
    .option('--all-groups', 'describe every streams group')
    .action(
      (group: string | undefined, flags: ClientFlags & { allGroups?: true }, command: Command) => {
        if (group === undefined && !flags.allGroups)
          command.error("error: missing required argument 'group' (or use --all-groups)");
        if (group !== undefined && flags.allGroups)
          command.error("error: option '--all-groups' cannot be used with a group");
        return withSource(flags, (source, options) =>
          group === undefined
            ? describeAllGroups(source, options)
            : describeGroup(source, group, options),
        );
      },
    );
  addSubcommand('members <group>', 'show members and their tasks').action(
    (group: string, flags: ClientFlags) =>
      withSource(flags, (source, options) => showMembers(source, group, options)),
  );
  addSubcommand('offsets <group>', 'show committed offsets and lag').action(
    (group: string, flags: ClientFlags) =>
      withClient(flags, ({ client, ...options }) => showOffsets(client, group, options)),
  );
  addLagCommand(groups, io);
  addResetOffsetsCommand(groups, io);
  addDeleteOffsetsCommand(groups, io);
  addDeleteInternalTopicsCommand(groups, io);
  addAcceptLossCommand(groups, io);
  addSubcommand('delete <group...>', 'delete empty groups and their offsets').action(
    (ids: string[], flags: ClientFlags) =>
      withClient(flags, ({ client, ...options }) => deleteGroups(client, ids, options)),
  );
  addSubcommand('config <group>', "show or change a group's configuration")
    .addOption(listOption('--set <key=value>', 'override a setting for this group (repeatable)'))
    .addOption(listOption('--unset <key>', 'remove an override (repeatable)'))
    .action((group: string, flags: ClientFlags & Partial<GroupConfigFlags>) => {
      const changes = parseChanges(flags);
      return withClient(flags, ({ client, ...options }) =>
        configureGroup(client, group, { ...options, changes }),
      );
    });
  addWhyCommand(groups, io);
  addTopologyCommand(groups, io);
  addMigrationCommand(groups, io);
  addDrainCommand(groups, io);
  addRebalanceCommand(groups, io);
  addTokenCommand(groups, io);
}

type VisualizeFlags = {
  readonly format?: ChartFormat;
  readonly out?: string;
  readonly group?: string;
  readonly admin: HostPort;
};

function addVisualize(program: Command, io: CommandIo): void {
  const names = charts.map(({ name }) => name);
  program
    .command('visualize')
    .description("draw one of the coordinator's state machines")
    .argument('[chart]', `one of ${names.join(', ')}`, 'group')
    .addOption(
      new Option(
        '--format <format>',
        'output format; by default from the --out extension, or svg',
      ).choices(CHART_FORMATS),
    )
    .option('--out <file>', 'write to a file instead of standard output')
    .option('--group <id>', 'highlight the current state of a live group')
    .addOption(adminOption())
    .action((name: string, flags: VisualizeFlags) => visualize(name, flags, io));
}

function addBench(program: Command): void {
  const names = Object.keys(BENCHMARKS);
  const lines = Object.entries(BENCHMARKS).map(([name, text]) => `  ${name.padEnd(12)}${text}`);
  program
    .command('bench')
    .description('run a benchmark')
    .argument('<benchmark>', `one of ${names.join(', ')}`, oneOf(names))
    .argument('[args...]', 'benchmark options; see "headgate bench <benchmark> --help"')
    .allowUnknownOption()
    .passThroughOptions()
    .addHelpText('after', `\nBenchmarks:\n${lines.join('\n')}`)
    .action((name: string, args: readonly string[]) => runBenchmark(name, args));
}
