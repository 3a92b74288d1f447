import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import {
  file_google_protobuf_any,
  file_google_protobuf_api,
  file_google_protobuf_descriptor,
  file_google_protobuf_duration,
  file_google_protobuf_empty,
  file_google_protobuf_field_mask,
  file_google_protobuf_source_context,
  file_google_protobuf_struct,
  file_google_protobuf_timestamp,
  file_google_protobuf_type,
  file_google_protobuf_wrappers,
} from "@bufbuild/protobuf/wkt";

/** The imports that Confluent's serializers expect a registry to know without a reference. */

export const WELL_KNOWN: ReadonlyMap<string, FileDescriptorProto> = new Map(
  [
    file_google_protobuf_any,
    file_google_protobuf_api,
    file_google_protobuf_descriptor,
    file_google_protobuf_duration,
    file_google_protobuf_empty,
    file_google_protobuf_field_mask,
    file_google_protobuf_source_context,
    file_google_protobuf_struct,
    file_google_protobuf_timestamp,
    file_google_protobuf_type,
    file_google_protobuf_wrappers,
  ].map(({ proto }) => [proto.name, proto]),
);

/** A message whose fields are numbered from 1. */
function message(name: string, ...fields: string[]): string {
  return `message ${name} { ${fields.map((field, index) => `${field} = ${index + 1};`).join(" ")} }`;
}

/** An enum whose values are numbered from 0. */
function enumeration(name: string, values: string): string {
  return `enum ${name} { ${values
    .split(" ")
    .map((value, index) => `${value} = ${index};`)
    .join(" ")} }`;
}

function all(type: string, names: string): string[] {
  return names.split(" ").map((name) => `${type} ${name}`);
}

// oxfmt-ignore
const SOURCES: Readonly<Record<string, string>> = {
  "confluent/meta": `import "google/protobuf/descriptor.proto";
    ${message("Meta", "string doc", "map<string, string> params", "repeated string tags", "repeated Rule rules")}
    ${message("Rule", ...all("string", "name doc expr sql"))}
    ${Object.entries({ File: "file", Message: "message", Field: "field", Enum: "enum", EnumValue: "enum_value" })
      .map(([kind, name]) => `extend google.protobuf.${kind}Options { Meta ${name}_meta = 1088; }`).join(" ")}`,
  "confluent/type/decimal": message("Decimal", "bytes value", "uint32 precision", "int32 scale"),
  "confluent/type/variant": message("Variant", "bytes metadata", "bytes value"),
  "google/type/calendar_period":
    enumeration("CalendarPeriod", "CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR"),
  "google/type/color": `import "google/protobuf/wrappers.proto";
    ${message("Color", ...all("float", "red green blue"), "google.protobuf.FloatValue alpha")}`,
  "google/type/date": message("Date", ...all("int32", "year month day")),
  "google/type/datetime": `import "google/protobuf/duration.proto";
    message DateTime {
      int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5; int32 seconds = 6;
      int32 nanos = 7; oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }
    ${message("TimeZone", "string id", "string version")}`,
  "google/type/dayofweek":
    enumeration("DayOfWeek", "DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY"),
  "google/type/decimal": message("Decimal", "string value"),
  "google/type/expr": message("Expr", ...all("string", "expression title description location")),
  "google/type/fraction": message("Fraction", ...all("int64", "numerator denominator")),
  "google/type/interval": `import "google/protobuf/timestamp.proto";
    ${message("Interval", ...all("google.protobuf.Timestamp", "start_time end_time"))}`,
  "google/type/latlng": message("LatLng", ...all("double", "latitude longitude")),
  "google/type/localized_text": message("LocalizedText", ...all("string", "text language_code")),
  "google/type/money": message("Money", "string currency_code", "int64 units", "int32 nanos"),
  "google/type/month": enumeration("Month",
    "MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER"),
  "google/type/phone_number": `message PhoneNumber {
      ${message("ShortCode", "string region_code", "string number")}
      oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3;
    }`,
  "google/type/postal_address": message("PostalAddress", "int32 revision",
    ...all("string", "region_code language_code postal_code sorting_code administrative_area locality sublocality"),
    ...all("repeated string", "address_lines recipients"), "string organization"),
  "google/type/quaternion": message("Quaternion", ...all("double", "x y z w")),
  "google/type/timeofday": message("TimeOfDay", ...all("int32", "hours minutes seconds nanos")),
};

export const BUILT_IN: ReadonlyMap<string, string> = new Map(
  Object.entries(SOURCES).map(([path, text]) => [
    `${path}.proto`,
    `syntax = "proto3"; package ${path.split("/").slice(0, -1).join(".")}; ${text}`,
  ]),
);
