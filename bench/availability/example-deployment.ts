// Reads the probe settings and timeouts of the manual's example Deployments, so that the benchmark
// measures what users copy.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findObject, parseManifest } from '../../test/support/kubernetes/manifest.ts';
import { projectRoot } from '../../test/support/oracle.ts';

export type ExampleDeployment = {
  /** What the startup probe asks: whether the application is RUNNING, or whether it has joined its group. */
  readonly probe: 'running' | 'joined';
  readonly probeDelayS: number;
  readonly probePeriodS: number;
  readonly minReadyS: number;
  readonly drainTimeoutS: number;
  readonly gracePeriodS: number;
};

function readExample(file: string, name: string): ExampleDeployment {
  const text = readFileSync(join(projectRoot, 'docs/examples/deployment', file), 'utf8');
  const { minReadySeconds = 0, template } = findObject(
    parseManifest(text),
    'Deployment',
    name,
  ).spec;
  const [{ env, startupProbe }] = template.spec.containers;
  const drainSeconds = env.find((variable) => variable.name === 'DRAIN_SECONDS')?.value;
  if (drainSeconds === undefined || startupProbe?.periodSeconds === undefined)
    throw new Error(`${file} needs DRAIN_SECONDS, and a startup probe with periodSeconds`);
  return {
    probe: startupProbe.httpGet === undefined ? 'joined' : 'running',
    probeDelayS: startupProbe.initialDelaySeconds ?? 0,
    probePeriodS: startupProbe.periodSeconds,
    minReadyS: minReadySeconds,
    drainTimeoutS: Number(drainSeconds),
    gracePeriodS: template.spec.terminationGracePeriodSeconds,
  };
}

export const DIRECT_EXAMPLE = readExample('direct-application.yaml', 'payments');
export const GATEWAY_EXAMPLE = readExample('application.yaml', 'orders');
