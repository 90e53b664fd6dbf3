/** What commands import lazily from the library's root. Importing the root itself would also load all recipes. */
export { connect, withDefaultAcl } from 'conclave'
