import type { OverviewResponse } from '../../admin/api/types.ts';

/** The props of every view within the group page. */
export type ViewProps = { readonly group: OverviewResponse };
