import { expect, test } from 'vitest';
import { soak } from '../../soak/main.ts';

test('L1 S6 S10 A2.7 random kills during creation and writing end Ready, initiated once, with no write lost', async () => {
  const lines: string[] = [];
  const { kills } = await soak(4, 20_261, (line) => lines.push(line)).catch((cause: unknown) => {
    throw new Error(lines.join('\n'), { cause });
  });
  expect(Object.entries(kills).filter(([, count]) => count === 0)).toEqual([]);
}, 1_200_000);
