/** Probes of the Helm chart, whose values files users keep across releases. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { runClient } from '../support/kubernetes/helm.ts';
import { parseManifest } from '../support/kubernetes/manifest.ts';
import type { Build } from './build.ts';
import { collect, fixture, type Probe } from './snapshot.ts';

const CHART = 'docs/examples/deployment/chart';
/** No value in the first `helm-values.yaml` controls these fields, so a release may tune them. */
const TUNING = [
  ...['minReadySeconds', 'strategy', 'topologySpreadConstraints', 'lifecycle', 'securityContext'],
  ...['startupProbe', 'readinessProbe', 'livenessProbe'],
];

/** The changelog's upgrade steps for those values files that need one, by the name of the Helm release. */
const UPGRADE_STEPS: Readonly<Record<string, readonly string[]>> = {
  extended: ['--set', 'service.loadBalancerSourceRanges={10.0.0.0/8}'],
};

type Schema = {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly enum?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly definitions?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly else?: Schema;
};

export const HELM_PROBES: Record<string, Probe> = {
  /** Reads the chart's files, so it needs no Helm. */
  async 'helm-values'(build) {
    const schema: Schema = JSON.parse(await readChartFile(build, 'values.schema.json'));
    return {
      accepted: new Set(acceptedValues(schema, 'values', schema)),
      defaults: parse(await readChartFile(build, 'values.yaml')),
    };
  },

  'helm-manifests': (build) => render(build, '3a794f68', TUNING),

  /** Some of these values control the security contexts. */
  'helm-manifests-pod': (build) =>
    render(
      build,
      '5cdea609',
      TUNING.filter((field) => field !== 'securityContext'),
    ),
};

/** Renders each of the values files in the `helm-values.yaml` of a release's fixtures. */
async function render(build: Build, folder: string, ignored: readonly string[]): Promise<unknown> {
  const files = parse(await readFile(fixture(folder, 'helm-values.yaml'), 'utf8'));
  const { appVersion } = parse(await readChartFile(build, 'Chart.yaml'));
  return collect(Object.keys(files), async (release) => {
    const args = ['template', release, join(build.root, CHART), '--values', '-'];
    args.push(...(UPGRADE_STEPS[release] ?? []));
    const { code, out, errors } = await runClient('helm', args, stringify(files[release]));
    if (code !== 0) throw new Error(`The values "${release}" do not render: ${errors}`);
    const objects = parseManifest(out.replace(`:${appVersion}"`, ':APP_VERSION"'));
    return Object.fromEntries(
      objects.map((object) => [
        `${object.kind} ${object.metadata.name}`,
        comparable(object, ignored),
      ]),
    );
  });
}

function readChartFile({ root }: Build, name: string): Promise<string> {
  return readFile(join(root, CHART, name), 'utf8');
}

/** Lists each key path that the schema accepts, with its types or its enum values. */
function acceptedValues(schema: Schema, path: string, root: Schema): string[] {
  const definition = root.definitions?.[schema.$ref?.replace('#/definitions/', '') ?? ''];
  const { type = [], properties = {}, ...rest } = definition ?? schema;
  const nested = (child: Schema | boolean | undefined, suffix: string) =>
    typeof child === 'object' ? acceptedValues(child, path + suffix, root) : [];
  return [
    path,
    ...[type].flat().map((name) => `${path}: ${name}`),
    ...(rest.enum ?? []).map((value) => `${path} = ${value}`),
    ...Object.entries(properties).flatMap(([key, child]) => nested(child, `.${key}`)),
    ...nested(rest.additionalProperties, '.*'),
    ...nested(rest.items, '[]'),
    ...nested(rest.else, ''),
  ];
}

/** Turns lists of named items, such as variables and ports, into objects, so that they may grow. */
function comparable(value: unknown, ignored: readonly string[]): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (!Array.isArray(value)) {
    const entries = Object.entries(value).filter(([key]) => !ignored.includes(key));
    return Object.fromEntries(entries.map(([key, field]) => [key, comparable(field, ignored)]));
  }
  if (!value.every((item) => item?.name)) return value.map((item) => comparable(item, ignored));
  return Object.fromEntries(value.map(({ name, ...item }) => [name, comparable(item, ignored)]));
}
