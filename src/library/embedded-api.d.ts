/** The public API of `headgate`. See docs/reference/library.md. */

/** A structured logger, such as pino's. */
export interface Logger {
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

export interface CoordinatorOptions {
  /** Settings by name, with the defaults of `headgate serve`. The environment is not read. */
  readonly settings?: Readonly<Record<string, string | number | boolean | undefined>>;
  /** By default, nothing is logged. */
  readonly logger?: Logger;
  /** Cancels startup, such as a gateway's wait for its cluster. It has no effect afterwards. */
  readonly signal?: AbortSignal;
}

export interface Coordinator {
  /** The `host:port` that clients connect to. */
  readonly bootstrap: string;
  /** The `host:port` of the admin API, unless `admin.port` is `off`. */
  readonly adminAddress: string | undefined;
  /** Finishes pending requests and releases all ports, threads and files. Safe to call again. */
  close(): Promise<void>;
}

/** Starts a coordinator in this process. If startup fails, nothing is left open. */
export declare function startCoordinator(options?: CoordinatorOptions): Promise<Coordinator>;
