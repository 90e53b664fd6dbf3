/** The recipes as a module, for shared-work.real.test.ts to bundle with the sources of a release. */
export { join } from 'conclave/recipes'
