/** One error in the configuration. */
export type ConfigIssue = {
  /** The setting's name as the user wrote it. */
  readonly key: string;
  /** `command line`, `environment`, `default` or the properties file and line. */
  readonly location: string;
  /** Null if the error does not concern a value, or if the value may be a secret. */
  readonly actual: string | null;
} & (
  | {
      /** Completes the phrase "expected ...". */
      readonly expected: string;
      /** Identifies the invalid part of the value. */
      readonly detail?: string | undefined;
    }
  | {
      /** Describes an error that a different value would not fix. */
      readonly reason: string;
    }
);

/** An invalid configuration. The message has one line per issue. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly issues: readonly ConfigIssue[];
  constructor(issues: readonly ConfigIssue[]) {
    super(issues.map(formatIssue).join('\n'));
    this.issues = issues;
  }
}

export function formatIssue(issue: ConfigIssue): string {
  const { key, location, actual } = issue;
  const value = actual === null ? '' : ` = ${JSON.stringify(actual)}`;
  const prefix = `${key}${value} (${location})`;
  if ('reason' in issue) return `${prefix}: ${issue.reason}`;
  const detail = issue.detail === undefined ? '' : `${issue.detail}; `;
  return `${prefix}: ${detail}expected ${issue.expected}`;
}
