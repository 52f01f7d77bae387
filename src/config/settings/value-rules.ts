/** The bounds and parsers that settings of several subjects share. */

export const INT_MAX = 2 ** 31 - 1;
export const ms = { unit: 'ms', min: 1 };
export const msOrZero = { unit: 'ms', min: 0 };
export const port = { min: 0, max: 65_535 };

export const file = { allowed: 'a file path', parse: (text: string) => text };

export const host = {
  allowed: 'a host name or IP address',
  parse: (text: string) => (/^[^\s,=/]+$/.test(text) ? text : undefined),
};

export function integerRange(min: number, max: number) {
  return {
    type: 'int',
    allowed: `an integer from ${min} to ${max}`,
    parse: (text: string) => {
      const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
      return value >= min && value <= max ? value : undefined;
    },
  } as const;
}
