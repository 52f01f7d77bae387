import { formatNumber } from '../lib/format.ts';
import { setParameters, useRoute } from '../lib/route.ts';

const PAGE_SIZE = 50;

/** Reads a page number from the URL and limits it to the pages that exist. */
export function usePage(parameter: string, total: number) {
  const requested = Number.parseInt(useRoute().parameters[parameter] ?? '', 10) || 1;
  const number = Math.max(1, Math.min(requested, Math.ceil(total / PAGE_SIZE)));
  const start = (number - 1) * PAGE_SIZE;
  return { parameter, number, start, end: Math.min(total, start + PAGE_SIZE), total };
}

export function Pager({ page }: { readonly page: ReturnType<typeof usePage> }) {
  const { parameter, number, start, end, total } = page;
  if (total <= PAGE_SIZE) return null;
  return (
    <footer>
      <span>
        {formatNumber(start + 1)}–{formatNumber(end)} of {formatNumber(total)}
      </span>
      <div class="row">
        <button
          type="button"
          disabled={start === 0}
          onClick={() => setParameters({ [parameter]: number - 1 })}
        >
          Previous
        </button>
        <button
          type="button"
          disabled={end === total}
          onClick={() => setParameters({ [parameter]: number + 1 })}
        >
          Next
        </button>
      </div>
    </footer>
  );
}
