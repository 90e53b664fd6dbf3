/** Mutants of the rule of identity. */
import { mutantsOf } from './registry.ts'

const rule = 'core/src/formation/identity/identity'

const bugs = [
  [
    'another secret restores the data',
    'core/src/formation/archive/ownership/claim',
    'if (difference !== null) return',
    'if (false) return',
    'leaves a stopped service its data',
  ],
  [
    'another schema joins',
    rule,
    ' || differenceOf(head, this.#own) !== null',
    '',
    'is told both schemas',
  ],
  ['a former URL joins', rule, 'head.movedTo !== undefined || ', '', 'the former URL'],
  [
    'the adoption of a copy opens the original',
    rule,
    '[route, applicationSchema,',
    '[applicationSchema,',
    'the setting for a copy',
  ],
  [
    'an adoption outlasts its use',
    rule,
    'applicationSchema, ...fingerprints]',
    'applicationSchema]',
    'then opens nothing',
  ],
  [
    'a copy of a bucket joins the original',
    rule,
    'this.#isDatabase || route === this.#provenRoute',
    'true',
    'on a copy of a bucket',
  ],
  [
    'a second copy counts as a fresh write',
    rule,
    ' && head.counter === before.counter + 1',
    '',
    'on a copy of a bucket',
  ],
  [
    'the entries in a copy lead to the original',
    'storage/src/archive/registry',
    " || cause === 'unproven'",
    '',
    'on a copy of a bucket',
  ],
  [
    'another user joins members that are locked out',
    rule,
    'areFailing && !differs(own.route, head.profile.route)',
    'areFailing',
    'under another user',
  ],
  [
    'an emptied bucket gets a new service at once',
    'core/src/formation/archive/ownership/claim',
    'isFolder || !isRegistry',
    '!isDatabase || !isRegistry',
    'a bucket that is emptied',
  ],
] as const

export const identityMutants = mutantsOf(
  bugs.map(([bug, file, from, to, test]) => ['U22', bug, file, from, to, 'identity', test]),
  2080,
)
