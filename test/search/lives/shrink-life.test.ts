import { expect } from 'chai';
import { generateLife, type Life } from './life.ts';
import { shrinkLife } from './shrink-life.ts';

async function shrink(fails: (numbers: readonly number[]) => boolean) {
  const whole = generateLife(1);
  const numbersOf = ({ steps }: Life) => steps.map(({ number }) => number);
  const life = { ...whole, steps: whole.steps.slice(0, 6) };
  return numbersOf(await shrinkLife(life, async (lives) => lives.map(numbersOf).map(fails)));
}

describe('shrinkLife()', () => {
  it('keeps the steps that the failure needs', async () => {
    const fails = (numbers: readonly number[]) => [2, 4].every((step) => numbers.includes(step));
    expect(await shrink(fails)).to.deep.equal([2, 4, 6]);
  });

  it('keeps one of two steps that can replace each other', async () => {
    const fails = (numbers: readonly number[]) => [2, 4].some((step) => numbers.includes(step));
    expect(await shrink(fails)).to.deep.equal([4, 6]);
  });
});
