/** A real Prometheus on the cluster's node. It ends with the cluster. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../../../support/kubernetes/cluster.ts';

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

/** The job `headgate` sends the token in this file of the cluster's folder, and `anonymous` sends none. */
export async function startPrometheus(cluster: Cluster, tokenFile: string): Promise<void> {
  const discovery = { file_sd_configs: [{ files: [TARGETS_FILE], refresh_interval: '1s' }] };
  const config = {
    global: { scrape_interval: '3s' },
    scrape_configs: [
      { job_name: 'headgate', authorization: { credentials_file: tokenFile }, ...discovery },
      { job_name: 'anonymous', ...discovery },
    ],
  };
  writeFileSync(join(cluster.folder, 'prometheus.yml'), JSON.stringify(config));
  await cluster.shell(`
    kubectl apply -f - <<<'${JSON.stringify(POD_MONITORS)}'
    setsid --fork prometheus --config.file=prometheus.yml --storage.tsdb.path=tsdb \\
      --web.listen-address=${ADDRESS} </dev/null &>prometheus.log
    curl --silent --fail --retry 30 --retry-delay 1 --retry-all-errors http://${ADDRESS}/-/ready`);
}

/** Points both jobs at Headgate's current pods. Returns the error or the health of each, by job. */
export async function scrapeResults(cluster: Cluster): Promise<Record<string, string[]>> {
  const targets = (await cluster.pods('headgate')).map(({ address }) => `${address}:10094`);
  writeFileSync(join(cluster.folder, TARGETS_FILE), JSON.stringify([{ targets }]));
  const response = await cluster.shell(`curl --silent http://${ADDRESS}/api/v1/targets`);
  const active: readonly Target[] = JSON.parse(response).data.activeTargets;
  const results: Record<string, string[]> = {};
  for (const { scrapePool, scrapeUrl, health, lastError } of active) {
    if (!targets.includes(new URL(scrapeUrl).host)) continue;
    results[scrapePool] = [...(results[scrapePool] ?? []), lastError || health];
  }
  return results;
}
