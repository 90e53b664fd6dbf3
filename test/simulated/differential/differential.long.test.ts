/** Runs random programs on the core and on a model of it, and repeats old differences. */
import { expect, test } from 'vitest'
import { checkPrograms, describeFailure } from './check-programs.ts'
import { counterExamples } from './counter-examples.ts'
import { expected, Reached } from './reached.ts'
import { runProgram } from './run-program.ts'

test('random programs have the same results in the core and in the model', async () => {
  const failure = await checkPrograms(1, 160, new Reached())
  expect(failure === null ? '' : describeFailure(failure)).toBe('')
})

test.each(counterExamples)('regression: $wrong', ({ program }) => {
  runProgram(program, new Reached())
})

test('the list of expected cases has no duplicates', () => {
  expect(new Set(expected).size).toBe(expected.length)
})
