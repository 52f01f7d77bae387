/** The client tags in which the Java library reports an application's stores. */

import type { KeyValue } from '../../../machines/model/topology.ts';

/** @param stores The kind of each store, by name. */
export function storeReport(
  stores: Readonly<Record<string, string>> = {},
  guarantee = 'at_least_once',
): readonly KeyValue[] {
  return [
    { key: 'headgate.processing.guarantee', value: guarantee },
    ...Object.entries(stores).map(([name, value]) => ({ key: `headgate.store.${name}`, value })),
  ];
}

export const UNLOGGED_REPORT: readonly KeyValue[] = storeReport({ counts: 'unlogged' });
export const CUSTOM_REPORT: readonly KeyValue[] = storeReport({ shared: 'custom' });

/** Returns a whole report, with the application's number of standbys and its rack-aware tags. */
export function propertyReport(
  standbys: number | string,
  rackAwareTags = '',
  stores: Readonly<Record<string, string>> = {},
): readonly KeyValue[] {
  return [
    ...storeReport(stores),
    { key: 'headgate.num.standby.replicas', value: String(standbys) },
    { key: 'headgate.rack.aware.assignment.tags', value: rackAwareTags },
  ];
}
