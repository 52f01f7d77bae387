import type { ComponentChildren } from 'preact';
import { formatNumber } from '../lib/format.ts';

/** Shows labelled figures, except those that are null. */
export function Stats({
  values,
}: {
  readonly values: Readonly<Record<string, ComponentChildren>>;
}) {
  return (
    <dl class="stats">
      {Object.entries(values)
        .filter(([, value]) => value !== null)
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{typeof value === 'number' ? formatNumber(value) : value}</dd>
          </div>
        ))}
    </dl>
  );
}
