/** Prepares the variables and files of Headgate's container as the kubelet would. */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { loadConfig } from '../../../src/cli/load-config.ts';
import type { SettingValues } from '../../../src/config/definitions.ts';
import { projectRoot } from '../oracle.ts';
import { inTemporaryFolder } from '../temporary-folder.ts';
import { containerOf, findObject, type Manifest } from './manifest.ts';

/** The contents of each Secret, by name and key. */
export type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>;

export const POD_IP = '127.0.0.1';
const FIELDS: Record<string, string> = { 'metadata.namespace': 'streams', 'status.podIP': POD_IP };

function readSecret(secrets: Secrets, name: string, key: string): string {
  const value = secrets[name]?.[key];
  if (value === undefined) throw new Error(`The Secret ${name} has no key ${key}`);
  return value;
}

/** Writes or replaces the files of the pod's volume. */
export function mountSecrets(manifest: Manifest, secrets: Secrets, folder: string): void {
  const { volumes = [] } = findObject(manifest, 'Deployment').spec.template.spec;
  for (const { secret } of volumes.flatMap(({ projected }) => projected?.sources ?? [])) {
    for (const { key, path } of secret.items) {
      writeFileSync(join(folder, '.new'), readSecret(secrets, secret.name, key));
      renameSync(join(folder, '.new'), join(folder, path));
    }
  }
}

/** Returns the arguments and the variables, including the image's. `folder` stands for the volume. */
export function preparePod(
  manifest: Manifest,
  secrets: Secrets,
  folder: string,
): { readonly args: readonly string[]; readonly environment: Record<string, string> } {
  mountSecrets(manifest, secrets, folder);
  const { args = ['serve'], env, volumeMounts } = containerOf(manifest);
  const mountPath = volumeMounts?.[0]?.mountPath;
  const defined: Record<string, string> = {};
  for (const { name, value = '', valueFrom: { fieldRef, secretKeyRef } = {} } of env) {
    // Kubernetes expands only the variables that precede this one.
    const expanded = value.replace(/\$\$|\$\((\w+)\)/g, (match, variable) =>
      variable === undefined ? '$' : (defined[variable] ?? match),
    );
    if (secretKeyRef) defined[name] = readSecret(secrets, secretKeyRef.name, secretKeyRef.key);
    else if (fieldRef) defined[name] = FIELDS[fieldRef.fieldPath] ?? '';
    else defined[name] = mountPath === undefined ? expanded : expanded.replace(mountPath, folder);
  }
  const dockerfile = readFileSync(join(projectRoot, 'docs/examples/deployment/Dockerfile'), 'utf8');
  const image = [...dockerfile.matchAll(/^ENV (HEADGATE_\w+)=(.+)$/gm)].map(([, ...pair]) => pair);
  return { args, environment: { ...Object.fromEntries(image), ...defined } };
}

/** Returns the settings that the pod's arguments, variables and files give. Rejects if they are invalid. */
export function podSettings(manifest: Manifest, secrets: Secrets): Promise<SettingValues> {
  return inTemporaryFolder(async (folder) => {
    const { args, environment } = preparePod(manifest, secrets, folder);
    const options = { set: { type: 'string', multiple: true } } as const;
    const { values: flags } = parseArgs({ args: args.slice(1), options });
    return loadConfig(flags, { environment }).config.values;
  });
}
