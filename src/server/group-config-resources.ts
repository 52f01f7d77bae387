import type { MemoryBudget } from '../../actors/memory-budget.ts';
import { type BrokerGroupSettings, parseInteger } from '../../machines/config/group-config.ts';
import {
  type ConfigViolation,
  describeGroupConfigs,
  groupConfigs,
  validateGroupConfigs,
} from '../../machines/config/group-configs.ts';
import { SESSION_TIMEOUT, takeoverAdvice } from '../../machines/config/streams-group-configs.ts';
import type { ApplicationDefaults } from '../../machines/model/application-defaults.ts';
import type { Behaviour } from '../../machines/model/profile.ts';
import { nearestName } from '../config/nearest-name.ts';
import { alterOverrides } from './alter-overrides.ts';
import type { ConfigResources, ConfigSynonym, Outcome, OverrideStore } from './ports.ts';

export type GroupConfigDependencies = {
  readonly overrides: OverrideStore;
  /** Returns the effective broker-level group settings. */
  readonly broker: () => BrokerGroupSettings;
  readonly application: (groupId: string) => ApplicationDefaults;
  /** Returns a broker setting's value from each source, highest precedence first. */
  readonly brokerSynonyms: (name: string) => readonly BrokerSynonym[];
  readonly behaviour: Behaviour;
  /** If absent, the number of configured groups is unlimited. */
  readonly memory?: Pick<MemoryBudget, 'findConfigRefusal'>;
};

/** The value that one source gives a broker setting. */
export type BrokerSynonym = ConfigSynonym & {
  readonly value: string;
  readonly source:
    | 'DYNAMIC_BROKER_CONFIG'
    | 'DYNAMIC_DEFAULT_BROKER_CONFIG'
    | 'STATIC_BROKER_CONFIG'
    | 'DEFAULT_CONFIG';
};

/** Exposes group configs as GROUP resources. A group can be configured before it exists. */
export function groupConfigResources(dependencies: GroupConfigDependencies): ConfigResources {
  const { overrides, broker, application, brokerSynonyms, behaviour, memory } = dependencies;

  function validate(
    groupId: string,
    proposed: ReadonlyMap<string, string>,
    changes: ReadonlyMap<string, string | null>,
  ): Outcome | undefined {
    const violations = validateGroupConfigs(proposed, broker(), changes);
    if (violations.length === 0) return undefined;
    const messages = violations.map(({ key, actual, expected }) =>
      groupConfigs.has(key)
        ? `${key} is "${actual}", expected ${expected}`
        : unknownConfigMessage(key),
    );
    const sentences = [
      `Cannot alter configs: ${messages.join('; ')}`,
      ...violations.flatMap((violation) => adviceFor(groupId, violation)),
    ];
    return { error: 'INVALID_CONFIG', message: sentences.join('. ') };
  }

  function adviceFor(groupId: string, { key, actual }: ConfigViolation): readonly string[] {
    const { allowsTakeovers, sessionTimeoutMsMin } = broker();
    const timeoutMs = Number(parseInteger(actual));
    const isShortSession = key === SESSION_TIMEOUT && timeoutMs < sessionTimeoutMsMin;
    return isShortSession && allowsTakeovers ? [takeoverAdvice(groupId, timeoutMs)] : [];
  }

  function validateSize(
    groupId: string,
    proposed: ReadonlyMap<string, string>,
  ): Outcome | undefined {
    const refusal = memory?.findConfigRefusal(groupId, proposed);
    return refusal === undefined ? undefined : { error: 'POLICY_VIOLATION', message: refusal };
  }

  return {
    describe: (name) =>
      describeGroupConfigs({
        overrides: overrides.of('group', name),
        broker: broker(),
        application: application(name),
        brokerSynonyms,
        names: null,
        behaviour,
      }).map((row) => ({ ...row, readOnly: false, sensitive: false, documentation: null })),
    overrides: (name) => overrides.of('group', name),
    alter: (name, changes, { validateOnly }) =>
      alterOverrides(overrides, {
        kind: 'group',
        name,
        changes,
        validateOnly,
        validate: (proposed) => validate(name, proposed, changes) ?? validateSize(name, proposed),
      }),
    overridden: () => overrides.names('group'),
  };
}

/** Describes an unknown config name and suggests the name that was probably intended. */
function unknownConfigMessage(key: string): string {
  const groupConfigName = [...groupConfigs.values()].find(
    ({ brokerConfig }) => brokerConfig === key,
  )?.name;
  if (groupConfigName !== undefined)
    return `unknown group config "${key}" (that is a broker setting; use ${groupConfigName})`;
  const nearest = nearestName(key, [...groupConfigs.keys()]);
  const hint = nearest === undefined ? '' : ` (did you mean ${nearest}?)`;
  return `unknown group config "${key}"${hint}`;
}
