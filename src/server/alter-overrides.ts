import { errorMessage } from '../../machines/lib/error-message.ts';
import type { Outcome, OverrideStore } from './ports.ts';

/** One change of a resource's kept values. */
export type OverrideChange = {
  readonly kind: 'broker' | 'group';
  readonly name: string;
  readonly changes: ReadonlyMap<string, string | null>;
  readonly validateOnly: boolean;
  /** The refusal of the change, if any, by the complete set after it. */
  readonly validate: (proposed: ReadonlyMap<string, string>) => Outcome | undefined;
};

/** Makes the change and says what became of it; a store that fails is an outcome too. */
export async function alterOverrides(
  overrides: OverrideStore,
  { kind, name, changes, validateOnly, validate }: OverrideChange,
): Promise<Outcome> {
  try {
    const rejection = await overrides.alter(kind, name, changes, { validate, validateOnly });
    return rejection ?? { error: 'NONE', message: null };
  } catch (error) {
    const reason = errorMessage(error);
    return { error: 'UNKNOWN_SERVER_ERROR', message: `Cannot keep configs: ${reason}` };
  }
}
