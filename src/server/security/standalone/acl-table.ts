import type { AclPolicy } from '../../../config/listener-security.ts';
import type { Operation, ResourceType } from '../../../security/authorize.ts';
import type { Authorizer, Requester } from '../authorizer.ts';
import { type AclRule, WILDCARD } from './acl-file.ts';

const ANY_PRINCIPAL = 'User:*';

/**
 * For each operation, the other operations whose ALLOW rules imply it. DENY rules imply nothing.
 */
const IMPLIED_BY: Partial<Record<Operation, readonly Operation[]>> = {
  DESCRIBE: ['READ', 'WRITE', 'DELETE', 'ALTER'],
  DESCRIBE_CONFIGS: ['ALTER_CONFIGS'],
};

/** Decides as Kafka's StandardAuthorizer does. A lookup reads only the rules whose names can match. */
export class AclTable implements Authorizer {
  readonly #policy: AclPolicy;
  readonly #rulesByName = {
    LITERAL: new Map<string, AclRule[]>(),
    PREFIXED: new Map<string, AclRule[]>(),
  };
  readonly #prefixLengths = new Set<number>();

  constructor(rules: readonly AclRule[], policy: AclPolicy) {
    this.#policy = policy;
    for (const rule of rules) {
      const byName = this.#rulesByName[rule.patternType];
      byName.getOrInsert(rule.name, []).push(rule);
      if (rule.patternType === 'PREFIXED') this.#prefixLengths.add(rule.name.length);
    }
  }

  allows(
    { principal, clientHost }: Requester,
    operation: Operation,
    type: ResourceType,
    name: string,
  ): boolean {
    if (this.#policy.superUsers.includes(principal)) return true;
    let hasRule = false;
    let isAllowed = false;
    for (const rule of this.#rulesMatching(name)) {
      if (rule.resourceType !== type) continue;
      hasRule = true;
      if (rule.principal !== principal && rule.principal !== ANY_PRINCIPAL) continue;
      if (rule.host !== WILDCARD && rule.host !== clientHost) continue;
      if (!covers(rule, operation)) continue;
      if (rule.permission === 'DENY') return false;
      isAllowed = true;
    }
    return hasRule ? isAllowed : this.#policy.allowIfNoAcl;
  }

  *#rulesMatching(name: string): Iterable<AclRule> {
    const { LITERAL, PREFIXED } = this.#rulesByName;
    yield* LITERAL.get(name) ?? [];
    yield* LITERAL.get(WILDCARD) ?? [];
    for (const length of this.#prefixLengths) {
      if (length <= name.length) yield* PREFIXED.get(name.slice(0, length)) ?? [];
    }
  }
}

function covers({ permission, operations }: AclRule, wanted: Operation): boolean {
  return operations.some(
    (operation) =>
      operation === 'ALL' ||
      operation === wanted ||
      (permission === 'ALLOW' && IMPLIED_BY[wanted]?.includes(operation)),
  );
}
