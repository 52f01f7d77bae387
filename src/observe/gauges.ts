/** Gauges whose values are read on each scrape. */

import { Gauge, type Registry } from 'prom-client';

type Family = { readonly name: string; readonly help: string };

/** Registers a gauge. It has no sample while `read` returns undefined. */
export function addGauge(
  registry: Registry,
  family: Family,
  read: () => number | undefined | Promise<number | undefined>,
): void {
  new Gauge({
    ...family,
    registers: [registry],
    async collect() {
      const value = await read();
      if (value === undefined) this.remove({});
      else this.set(value);
    },
  });
}

/** Registers a gauge with one sample per label value. A sample is 0 if `read` omits its label. */
export function addLabelledGauge<Value extends string>(
  registry: Registry,
  {
    label,
    values,
    ...family
  }: Family & { readonly label: string; readonly values: readonly Value[] },
  read: () => Partial<Record<Value, number>>,
): void {
  new Gauge({
    ...family,
    labelNames: [label],
    registers: [registry],
    collect() {
      const current = read();
      for (const value of values) this.set({ [label]: value }, current[value] ?? 0);
    },
  });
}
