import { at } from '../../buffer/layout.ts';

/** Whether the first `length` entries of the list contain the value. */
export function includes(list: Int32Array, length: number, value: number): boolean {
  for (let i = 0; i < length; i++) if (at(list, i) === value) return true;
  return false;
}
