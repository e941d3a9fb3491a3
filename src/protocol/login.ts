import type { z } from 'zod';
import { object, secretText, text } from './schema.ts';

export const login = object({ user: text, db: text, password: secretText });
export type Login = z.output<typeof login>;
