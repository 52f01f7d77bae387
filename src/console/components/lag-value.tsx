import { escapeLine } from '../../lib/escape.ts';
import { formatCount, formatNumber } from '../lib/format.ts';
import { Text } from './text.tsx';

type Props = {
  readonly lag: {
    readonly records: number | null;
    readonly unknownReason?: string | null;
    readonly uncommittedPartitions?: number;
  };
};

/** Shows a number of records, or that it is unknown. */
export function LagValue({ lag: { records, unknownReason, uncommittedPartitions } }: Props) {
  if (records === null) {
    return (
      <span class="muted" title={unknownReason ? escapeLine(unknownReason) : undefined}>
        Unknown
      </span>
    );
  }
  return (
    <span class="lag-value">
      {formatNumber(records)} <UncommittedNote count={uncommittedPartitions} />
    </span>
  );
}

/** Marks a total in which partitions count from their start, because they have no commit. */
export function UncommittedNote({ count }: { readonly count: number | undefined }) {
  return count ? <Note>{`${formatCount(count, 'partition')} without a commit`}</Note> : null;
}

/** A remark below a figure. */
export function Note({ children }: { readonly children: string }) {
  return (
    <small class="detail note">
      <Text>{children}</Text>
    </small>
  );
}
