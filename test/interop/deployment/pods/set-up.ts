import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { type Cluster, clusterSkipReason } from '../../../support/kubernetes/cluster.ts';
import { projectRoot } from '../../../support/oracle.ts';
import { requireKafka } from '../../../support/prerequisites.ts';
import type { createAuthority } from '../../../support/security/certificates.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { loadImages, PODS_FOLDER } from './images.ts';
import type { Progress } from './progress.ts';

/** The cluster's `/var/lib` is private, and is deleted with it. */
export const VOLUMES_FOLDER = '/var/lib/volumes';
/** This is a `sed` command for an application's manifest. */
export const LARGE_STATE = 's/^ *env:$/&\\n            - { name: LARGE_STATE, value: "true" }/';
/** PodApplication.java has written a task's large state by this input offset. */
export const FILLED_OFFSET = 50;

/** Creates volumes for a StatefulSet's claims, because the cluster has no provisioner. */
export async function createVolumes(cluster: Cluster, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const path = `${VOLUMES_FOLDER}/${name}`;
    const spec = {
      capacity: { storage: '10Gi' },
      accessModes: ['ReadWriteOnce'],
      hostPath: { path },
    };
    const volume = { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec };
    await cluster.shell(
      `install -d -o 1000 ${path}; kubectl apply -f - <<<'${JSON.stringify(volume)}'`,
    );
  }
}

/** Returns the one block of commands on this page of the manual that contains the text. */
export function commandsOf(page: string, text: string): string {
  const content = readFileSync(join(projectRoot, `docs/${page}.md`), 'utf8');
  const blocks = [...content.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block = '']) => block);
  const matches = blocks.filter((block) => block.includes(text));
  expect(matches, `blocks of ${page} with "${text}"`).to.have.length(1);
  return matches.join('');
}

/** Returns an example application's manifest with these properties, and with the broker's TLS port. */
export function applicationWith(manifest: string, properties: readonly string[]): string {
  return readFileSync(join(projectRoot, 'docs/examples/deployment', manifest), 'utf8')
    .replaceAll(/(broker.):9092/g, '$1:9093')
    .replace(/^( +)application\.id=.*/m, (line, indent) =>
      [line, ...properties].join(`\n${indent}`),
    );
}

/** Evicts an application's first pod, as `kubectl drain` would. */
export async function evictPod(cluster: Cluster, app: string): Promise<void> {
  const name = (await cluster.pods(app))[0]?.name;
  const body = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } });
  const path = `/api/v1/namespaces/default/pods/${name}/eviction`;
  await cluster.shell(`kubectl create --raw ${path} -f - <<<'${body}'`);
}

/** Waits until a Deployment has this number of ready pods, and no other. */
export async function awaitRollout(
  cluster: Cluster,
  progress: Progress,
  app: string,
  replicas = 3,
): Promise<void> {
  await cluster.shell(`kubectl rollout status deployment/${app}`);
  const hasNoOther = async () => (await cluster.pods(app)).length === replicas;
  await waitFor(`the old pods of ${app} to stop`, hasNoOther, progress.waiting(app));
}

export function requireCluster(test: Mocha.Context): void {
  requireKafka(test);
  // Few machines have cgroup v1, so this is no failure even under TEST_STRICT.
  const reason = clusterSkipReason();
  if (reason === undefined) return;
  console.log(`      skipped: ${reason}`);
  test.skip();
}

/** Starts the cluster, a broker, and the traffic of these applications. The settings override those of kafka.yaml. */
export async function startWithBroker(
  cluster: Cluster,
  progress: Progress,
  authority: ReturnType<typeof createAuthority>,
  applications: readonly string[],
  brokerSettings: readonly string[] = [],
): Promise<void> {
  await cluster.start();
  await loadImages(cluster);
  const broker = authority.issue('broker', { hosts: ['broker1', 'broker2'] });
  writeFileSync(join(cluster.folder, 'broker.pem'), broker.key + broker.cert);
  const manifest = readFileSync(join(PODS_FOLDER, 'kafka.yaml'), 'utf8')
    .replace('APPLICATIONS', applications.join(', '))
    .replace('BROKER_SETTINGS', () => brokerSettings.join('\n    '));
  writeFileSync(join(cluster.folder, 'kafka.yaml'), manifest);
  await cluster.shell(`
    kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
    kubectl create secret generic broker --from-file=broker.pem
    kubectl apply -f kafka.yaml`);
  await waitFor('the topics', () => progress.events('ready').length > 0, progress.waiting(''));
}
