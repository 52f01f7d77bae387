import { errorMessage } from '../../machines/lib/error-message.ts';
/** The kind of store failure. All but `failed`, `busy` and `closed` arise on opening the store. */
export type StoreFault =
  | 'locked'
  | 'wrongShardCount'
  | 'wrongMode'
  | 'wrongCluster'
  | 'newerFormat'
  | 'foreign'
  | 'moved'
  | 'misconfigured'
  | 'forbidden'
  | 'damaged'
  | 'unreadable'
  | 'failed'
  | 'busy'
  | 'closed';

/** A failed store operation. The message is a single line for the operator. */
export class StoreError extends Error {
  override readonly name = 'StoreError';
  readonly fault: StoreFault;

  constructor(fault: StoreFault, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.fault = fault;
  }
}

/** Returns an error's message with line breaks replaced by spaces. */
export function singleLineMessage(thrown: unknown): string {
  const text = errorMessage(thrown);
  return text.replaceAll(/\s*\n\s*/g, ' ');
}

/** @param damage has one description for each damaged file. */
export function damagedError(folder: string, damage: readonly string[]): StoreError {
  const more = damage.length > 1 ? `, and ${damage.length - 1} more` : '';
  return new StoreError(
    'damaged',
    `The store in ${folder} is damaged (${damage[0]}${more}). Restore a backup with "headgate store restore", or accept the loss with "headgate store salvage". Both can lose recent offsets and configs, so keep this directory, and read docs/recovery.md first.`,
  );
}
