/** Sizes V8's thread pool to the machine, so that its threads do not delay the event loop. */
const POOL_FLAG = '--v8-pool-size';

export type RestartableProcess = Pick<NodeJS.Process, 'argv' | 'env' | 'execArgv' | 'execPath'> & {
  readonly channel?: unknown;
  /** Node.js has this function from 22.15 on. */
  readonly execve?: (file: string, args: string[], env: NodeJS.ProcessEnv) => void;
};

/**
 * Replaces the process of `headgate serve` with one that has `--v8-pool-size=0`, under the same
 * process id. Node.js reads that flag only at startup, and a shebang cannot pass it, because
 * BusyBox's `env` has no `-S` and npm's shims for Windows cannot run a shell script.
 */
export function restartWithSizedPool(process: RestartableProcess): void {
  const { argv, env, execArgv, execPath } = process;
  const hasOwnFlags = execArgv.length > 0 || env['NODE_OPTIONS']?.includes(POOL_FLAG);
  // Only the standard streams stay open, so an IPC channel or `--config <(...)` would be lost.
  const usesDescriptor =
    process.channel !== undefined ||
    [...argv, ...Object.values(env)].some((text) => text?.includes('/fd/'));
  if (argv[2] !== 'serve' || hasOwnFlags || usesDescriptor) return;
  try {
    process.execve?.(execPath, [execPath, `${POOL_FLAG}=0`, ...argv.slice(1)], env);
  } catch {
    // Windows and the permission model reject the call. The server also works without the flag.
  }
}
