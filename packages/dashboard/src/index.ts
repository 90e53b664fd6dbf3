/**
 * Pages that show a peer and its ensemble to people: who leads, who has which lock, and what is wrong.
 *
 * @module conclave/dashboard
 */
export { dashboard, type Dashboard, type DashboardOptions } from './dashboard.ts'
