/** The operator parses automationStatus itself, because Ops Manager serves it too. The type check enforces this test. */
import { expectTypeOf, test } from 'vitest';
import type { AutomationStatus } from '../../api/automationStatus.ts';
import type { Goal } from './automationConfig.ts';
import type { Reported } from './reported.ts';

/** The paths of an object's named fields, at any depth. */
type Paths<T> = T extends readonly (infer Item)[]
  ? Paths<Item>
  : T extends object
    ? keyof {
        [Key in keyof T as string extends Key
          ? never
          : Key | `${Key & string}.${Paths<T[Key]> & string}`]: true;
      }
    : never;

test('the operator reads only fields that the API declares', () => {
  type Read = Paths<Goal> | Paths<{ belay: Reported }>;
  expectTypeOf<Exclude<Read, Paths<AutomationStatus>>>().toEqualTypeOf<never>();
});
