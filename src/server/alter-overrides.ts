import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Outcome, OverrideStore } from './ports.ts';

/** A change to the config overrides of one broker or group. */
export type OverrideChange = {
  readonly kind: 'broker' | 'group';
  readonly name: string;
  readonly changes: ReadonlyMap<string, string | null>;
  readonly validateOnly: boolean;
  /** Checks the complete set of overrides that would result. Returns undefined if it is valid. */
  readonly validate: (proposed: ReadonlyMap<string, string>) => Outcome | undefined;
};

/**
 * Validates and stores a change. A storage failure is returned as NOT_COORDINATOR if the store is
 * closing or its shard is moving, and otherwise as UNKNOWN_SERVER_ERROR.
 */
export async function alterOverrides(
  overrides: OverrideStore,
  { kind, name, changes, validateOnly, validate }: OverrideChange,
): Promise<Outcome> {
  try {
    const rejection = await overrides.alter(kind, name, changes, { validate, validateOnly });
    return rejection ?? { error: 'NONE', message: null };
  } catch (error) {
    const isRetriable = ['closed', 'busy'].includes(Object(error).fault);
    const message = `Cannot store configs: ${errorMessage(error)}`;
    return { error: isRetriable ? 'NOT_COORDINATOR' : 'UNKNOWN_SERVER_ERROR', message };
  }
}
