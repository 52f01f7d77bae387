import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { formatNumber } from '../lib/format.ts';

const ITEMS_PER_CLICK = 200;

type Props<Item> = {
  readonly items: readonly Item[];
  readonly limit: number;
  readonly layout?: 'chips' | 'lines';
  readonly children: (item: Item) => ComponentChildren;
};

/** Shows the first items of a list that can be very long, and more on request. */
export function CappedList<Item>({ items, limit, layout = 'chips', children }: Props<Item>) {
  const [shown, setShown] = useState(limit);
  if (items.length === 0) return <span class="muted none">–</span>;
  return (
    <div class={layout}>
      {items.slice(0, shown).map(children)}
      {items.length > shown && (
        <button type="button" class="link" onClick={() => setShown(shown + ITEMS_PER_CLICK)}>
          {formatNumber(items.length - shown)} more
        </button>
      )}
    </div>
  );
}
