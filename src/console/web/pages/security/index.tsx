import { Gauge, KeyRound, ShieldCheck } from "lucide-react";
import type { PageEntry } from "../../ui/index.ts";
import { AclsPage } from "./acls-page.tsx";
import { QuotasPage } from "./quotas-page.tsx";
import { UsersPage } from "./users-page.tsx";
import "./security.css";

export const securityPages: readonly PageEntry[] = [
  {
    path: "/users",
    component: UsersPage,
    nav: { name: "users", icon: KeyRound, order: 8, key: "u" },
  },
  {
    path: "/acls",
    component: AclsPage,
    nav: { name: "acls", icon: ShieldCheck, order: 9, key: "a" },
  },
  {
    path: "/quotas",
    component: QuotasPage,
    nav: { name: "quotas", icon: Gauge, order: 10, key: "q" },
  },
];
