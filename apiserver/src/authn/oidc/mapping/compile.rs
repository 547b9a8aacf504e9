//! Validation and compilation of claim mappings and validation rules. The messages match Kubernetes.

use api::status::field::{Error, Path};

use super::{Mapper, Rule, Source};
use crate::authn::config::{ClaimRule, ExtraMapping, JwtAuthenticator, Mapping};
use crate::authn::is_domain_path;
use crate::authn::oidc::expression::{Expression, Role};

const BOTH: &str = "claim and expression can't both be set";
const NEITHER: &str = "claim or expression is required";
const WITH_EXPRESSION: &str = "may not be specified when expression is set";

impl Mapper {
    /// Compiles an authenticator's mappings and rules. The result is incomplete if anything was added to `errors`.
    pub(in crate::authn::oidc) fn compile(
        config: &JwtAuthenticator,
        path: &Path<'_>,
        errors: &mut Vec<Error>,
    ) -> Self {
        let mut mapper = Self::default();
        let rules = path.child("claimValidationRules");
        for (index, rule) in config.claim_validation_rules.iter().enumerate() {
            mapper.add_claim_rule(rule, &rules.index(index), errors);
        }
        let (mappings, at) = (&config.claim_mappings, path.child("claimMappings"));
        if mappings.username.claim.is_empty() && mappings.username.expression.is_empty() {
            errors.push(Error::required(&at.child("username"), NEITHER));
        }
        mapper.username = source(&mappings.username, true, &at.child("username"), errors);
        mapper.groups = source(&mappings.groups, true, &at.child("groups"), errors);
        mapper.uid = source(&mappings.uid, false, &at.child("uid"), errors);
        for (index, extra) in mappings.extra.iter().enumerate() {
            mapper.add_extra(extra, &at.child("extra").index(index), errors);
        }
        if mapper.trusts_unverified_email() {
            errors.push(Error::invalid(
                &at.child("username.expression"),
                mappings.username.expression.as_str(),
                "claims.email_verified must be used in claimMappings.username.expression or \
                 claimMappings.extra[*].valueExpression or claimValidationRules[*].expression when claims.email is \
                 used in claimMappings.username.expression",
            ));
        }
        let rules = path.child("userValidationRules");
        for (index, rule) in config.user_validation_rules.iter().enumerate() {
            let texts = (rule.expression.as_str(), rule.message.as_str());
            add_rule(
                &mut mapper.user_rules,
                texts,
                Role::UserRule,
                &rules.index(index),
                errors,
            );
        }
        mapper
    }

    fn add_claim_rule(&mut self, rule: &ClaimRule, path: &Path<'_>, errors: &mut Vec<Error>) {
        match (rule.claim.as_str(), rule.expression.as_str()) {
            ("", "") => errors.push(Error::required(path, NEITHER)),
            (claim, "") => {
                if !rule.message.is_empty() {
                    let detail = "may not be specified when claim is set";
                    errors.push(Error::invalid(
                        &path.child("message"),
                        rule.message.as_str(),
                        detail,
                    ));
                }
                if self.required.iter().any(|(name, _)| name == claim) {
                    errors.push(Error::duplicate(&path.child("claim"), claim));
                }
                self.required
                    .push((claim.to_owned(), rule.required_value.clone()));
            }
            ("", expression) => {
                if !rule.required_value.is_empty() {
                    errors.push(Error::invalid(
                        &path.child("requiredValue"),
                        rule.required_value.as_str(),
                        WITH_EXPRESSION,
                    ));
                }
                add_rule(
                    &mut self.claim_rules,
                    (expression, &rule.message),
                    Role::ClaimRule,
                    path,
                    errors,
                );
            }
            (claim, _) => errors.push(Error::invalid(path, claim, BOTH)),
        }
    }

    fn add_extra(&mut self, mapping: &ExtraMapping, path: &Path<'_>, errors: &mut Vec<Error>) {
        let (key, at) = (mapping.key.as_str(), path.child("key"));
        let domain = format!(".{}", key.split('/').next().unwrap_or_default());
        if !is_domain_path(key) {
            errors.push(Error::invalid(
                &at,
                key,
                "must be a domain-prefixed path (such as \"acme.io/foo\")",
            ));
        } else if key != key.to_lowercase() {
            errors.push(Error::invalid(&at, key, "must be lowercase"));
        } else if domain.ends_with(".k8s.io") || domain.ends_with(".kubernetes.io") {
            errors.push(Error::invalid(
                &at,
                key,
                "k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use",
            ));
        } else if self.extra.iter().any(|(known, _)| known == key) {
            errors.push(Error::duplicate(&at, key));
        }
        let compiled = Expression::compile(
            &mapping.value_expression,
            Role::Mapping,
            &path.child("valueExpression"),
            errors,
        );
        self.extra
            .extend(compiled.map(|expression| (key.to_owned(), expression)));
    }

    fn trusts_unverified_email(&self) -> bool {
        let Some(Source::Expression(username)) = &self.username else {
            return false;
        };
        let extra = self.extra.iter().map(|(_, expression)| expression);
        let rules = self.claim_rules.iter().map(|rule| &rule.expression);
        let mut all = extra.chain(rules).chain([&**username]);
        username.selects("email") && !all.any(|expression| expression.selects("email_verified"))
    }
}

fn source(
    mapping: &Mapping,
    takes_prefix: bool,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) -> Option<Source> {
    let prefix = path.child("prefix");
    let error = match (
        mapping.claim.as_str(),
        mapping.expression.as_str(),
        &mapping.prefix,
    ) {
        (_, _, Some(_)) if !takes_prefix => Error::forbidden(&prefix, "unknown field"),
        ("", "", _) => return None,
        ("", expression, None) => {
            let compiled =
                Expression::compile(expression, Role::Mapping, &path.child("expression"), errors);
            return compiled.map(|expression| Source::Expression(Box::new(expression)));
        }
        ("", _, Some(given)) => Error::invalid(&prefix, given.as_str(), WITH_EXPRESSION),
        (_, "", None) if takes_prefix => Error::required(
            &prefix,
            "prefix is required when claim is set. It can be set to an empty string to disable prefixing",
        ),
        (name, "", given) => {
            return Some(Source::Claim {
                name: name.to_owned(),
                prefix: given.clone().unwrap_or_default(),
            });
        }
        _ => Error::invalid(path, "", BOTH),
    };
    errors.push(error);
    None
}

fn add_rule(
    rules: &mut Vec<Rule>,
    (source, message): (&str, &str),
    role: Role,
    path: &Path<'_>,
    errors: &mut Vec<Error>,
) {
    let path = path.child("expression");
    if rules.iter().any(|rule| rule.expression.source == source) {
        errors.push(Error::duplicate(&path, source));
    } else if let Some(expression) = Expression::compile(source, role, &path, errors) {
        let message = message.to_owned();
        rules.push(Rule {
            expression,
            message,
        });
    }
}
