/** The files that a coordinator loads at startup, besides those that resolving its settings reads. */

import type { Log } from '../../actors/ports.ts';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { AssignorModules } from '../../workers/plugins/assignor-modules.ts';
import type { Config } from '../config/config.ts';
import { inspectPlugin } from '../description/open-plugin.ts';
import { createMetrics, type Metrics } from '../observe/metrics.ts';
import { listsHost, type TlsContext } from '../server/security/listener/tls-context.ts';
import { type Attempt, type ListenerSecurity, openListenerSecurity } from './listener-security.ts';
import { inspectStorage } from './storage.ts';

type Dependencies = {
  readonly metrics: Metrics;
  readonly log: Log;
  readonly signal?: AbortSignal | undefined;
  /** By default, the first fault is thrown. */
  readonly attempt?: Attempt;
};

/** Loads the files whose loading changes nothing, both for a start and for {@link findFileFaults}. */
export async function openStartupFiles(
  config: Config,
  { metrics, log, signal, attempt = (loading) => loading }: Dependencies,
  closers: (() => Promise<void>)[],
): Promise<{ security: ListenerSecurity; modules: AssignorModules | undefined }> {
  const { assignor } = config;
  const security = await openListenerSecurity(config, metrics.security, log, closers, attempt);
  if (security.tlsContext !== undefined) warnOfUnlistedHosts(config, security.tlsContext, log);
  const modules = await attempt(
    AssignorModules.open({
      modules: assignor.modules,
      timeoutMs: assignor.moduleTimeoutMs,
      memoryMaxBytes: assignor.moduleMemoryMaxBytes,
      signal,
      log,
      onIdleExit: metrics.moduleExitedIdle,
    }),
  );
  closers.push(async () => modules?.close());
  return { security, modules };
}

/** An unlisted host is no error, because clients may see the certificate of a load balancer instead. */
function warnOfUnlistedHosts(config: Config, context: TlsContext, log: Log): void {
  const file = config.security.tls?.certificateFile;
  const check = (): void => {
    for (const host of advertisedHosts(config)) {
      if (listsHost(context.current, host)) continue;
      log.warn(
        { file, host },
        'The TLS certificate does not list an advertised host, so clients that verify host names reject it. Add the host to the certificate, or change advertised.host.',
      );
    }
  };
  check();
  context.onChange(check);
}

function advertisedHosts({ listen, advertised, upstream }: Config): ReadonlySet<string> {
  const hosts = new Set([advertised.host ?? listen.host]);
  if (upstream === undefined) return hosts;
  for (const { host } of upstream.advertisedAddresses.values()) hosts.add(host);
  for (const [nodeId, { host }] of upstream.gatewayAddresses)
    if (!upstream.advertisedAddresses.has(nodeId)) hosts.add(advertised.host ?? host);
  return hosts;
}

/**
 * Returns the message of every fault with which a file would stop a coordinator's start. Opens no
 * port, contacts no broker and writes nothing, so it is safe beside a running server.
 */
export async function findFileFaults(config: Config, log: Log): Promise<readonly string[]> {
  const faults: string[] = [];
  const attempt: Attempt = (loading) =>
    loading.catch((error: unknown) => {
      faults.push(errorMessage(error));
      return undefined;
    });
  const metrics = createMetrics({ processMetrics: false });
  const closers: (() => Promise<void>)[] = [];
  try {
    await openStartupFiles(config, { metrics, log, attempt }, closers);
  } finally {
    for (const close of closers) await close();
  }
  await attempt(inspectStorage(config, log));
  await attempt(inspectPlugin(config));
  return faults;
}
