/** A real Prometheus on the cluster's node. It ends with the cluster. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { parse } from 'yaml';
import type { Cluster } from '../../../support/kubernetes/cluster.ts';
import { findObject, parseManifest } from '../../../support/kubernetes/manifest.ts';
import { projectRoot } from '../../../support/oracle.ts';

const ADDRESS = '127.0.0.1:9090';
const TARGETS_FILE = 'targets.json';

/** Lets Helm store a PodMonitor. No operator acts on it. */
const POD_MONITORS = {
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: 'podmonitors.monitoring.coreos.com' },
  spec: {
    group: 'monitoring.coreos.com',
    scope: 'Namespaced',
    names: { kind: 'PodMonitor', plural: 'podmonitors' },
    versions: [
      {
        ...{ name: 'v1', served: true, storage: true },
        schema: {
          openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
        },
      },
    ],
  },
};

type Target = {
  readonly scrapePool: string;
  readonly scrapeUrl: string;
  readonly health: string;
  readonly lastError: string;
};

function writeConfig(cluster: Cluster, jobs: readonly object[]): void {
  const config = { global: { scrape_interval: '3s' }, scrape_configs: jobs };
  writeFileSync(join(cluster.folder, 'prometheus.yml'), JSON.stringify(config));
}

/** The job `headgate` sends the token in this file of the cluster's folder, and `anonymous` sends none. */
export async function startPrometheus(cluster: Cluster, tokenFile: string): Promise<void> {
  const discovery = { file_sd_configs: [{ files: [TARGETS_FILE], refresh_interval: '1s' }] };
  writeConfig(cluster, [
    { job_name: 'headgate', authorization: { credentials_file: tokenFile }, ...discovery },
    { job_name: 'anonymous', ...discovery },
  ]);
  await cluster.shell(`
    kubectl apply -f - <<<'${JSON.stringify(POD_MONITORS)}'
    setsid --fork prometheus --config.file=prometheus.yml --storage.tsdb.path=tsdb \\
      --web.listen-address=${ADDRESS} --web.enable-lifecycle </dev/null &>prometheus.log
    curl --silent --fail --retry 30 --retry-delay 1 --retry-all-errors http://${ADDRESS}/-/ready`);
}

/** Replaces all jobs by these, which are given by name. */
export async function replaceJobs(cluster: Cluster, jobs: Record<string, object>): Promise<void> {
  writeConfig(
    cluster,
    Object.entries(jobs).map(([name, job]) => ({ ...job, job_name: name })),
  );
  await cluster.shell(`curl --silent --fail-with-body --request POST http://${ADDRESS}/-/reload`);
}

/** Translates the installed PodMonitor, which must use TLS, into a job, in place of the operator. */
export async function podMonitorJob(cluster: Cluster) {
  const monitor = parseManifest(await cluster.shell('kubectl get podmonitor headgate -o yaml'));
  const { selector, podMetricsEndpoints } = findObject(monitor, 'PodMonitor').spec;
  const { port, scheme, tlsConfig, authorization } = podMetricsEndpoints[0] ?? {};
  if (!tlsConfig || !authorization) expect.fail('The PodMonitor lacks TLS or a token');
  const readSecret = async ({ name, key }: { name: string; key: string }) => {
    const template = `{{index .data "${key}" | base64decode}}`;
    await cluster.shell(`kubectl get secret ${name} -o 'go-template=${template}' >${name}.${key}`);
    return `${name}.${key}`;
  };
  // Debian's Prometheus lacks the discovery of pods, so kubectl resolves the selector and the port's name.
  const labels = Object.entries(selector.matchLabels).map((label) => label.join('='));
  const address = `{.status.podIP}:{.spec.containers[0].ports[?(@.name=="${port}")].containerPort}`;
  const addresses = await cluster.shell(
    `kubectl get pods -l ${labels.join(',')} -o 'jsonpath={range .items[*]}${address} {end}'`,
  );
  return {
    static_configs: [{ targets: addresses.trim().split(' ') }],
    scheme,
    tls_config: {
      ca_file: await readSecret(tlsConfig.ca.secret),
      server_name: tlsConfig.serverName,
    },
    authorization: {
      type: authorization.type,
      credentials_file: await readSecret(authorization.credentials),
    },
  };
}

/** Returns the manual's job for the admin port, with Headgate's pods as its targets. It uses `ca.crt` and `read-token` of the cluster's folder. */
export async function manualJob(cluster: Cluster, serverName: string): Promise<object> {
  const page = readFileSync(join(projectRoot, 'docs/monitoring.md'), 'utf8');
  const block = /^### Scraping the admin port$.*?^```yaml\n(.*?)^```$/ms.exec(page)?.[1] ?? '';
  const [job] = parse(block).scrape_configs;
  const port = job.static_configs[0].targets[0].split(':')[1];
  const targets = (await cluster.pods('headgate')).map(({ address }) => `${address}:${port}`);
  await cluster.shell('mkdir -p headgate; cp ca.crt read-token headgate');
  const tlsConfig = { ...job.tls_config, server_name: serverName };
  return { ...job, tls_config: tlsConfig, static_configs: [{ targets }] };
}

/** Points the jobs of `startPrometheus` at Headgate's current pods. Returns the error or the health of each pod, by job. */
export async function scrapeResults(cluster: Cluster): Promise<Record<string, string[]>> {
  const addresses = (await cluster.pods('headgate')).map(({ address }) => address);
  const targets = addresses.map((address) => `${address}:10094`);
  writeFileSync(join(cluster.folder, TARGETS_FILE), JSON.stringify([{ targets }]));
  const response = await cluster.shell(`curl --silent http://${ADDRESS}/api/v1/targets`);
  const active: readonly Target[] = JSON.parse(response).data.activeTargets;
  const results: Record<string, string[]> = {};
  for (const { scrapePool, scrapeUrl, health, lastError } of active) {
    if (!addresses.includes(new URL(scrapeUrl).hostname)) continue;
    // The text before a certificate's error has the target's address, and depends on the release of Go.
    const error = lastError.replace(/.*(?=x509:)/, '');
    results[scrapePool] = [...(results[scrapePool] ?? []), error || health];
  }
  return results;
}
