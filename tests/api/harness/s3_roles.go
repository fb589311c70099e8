package harness

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

// The only role of S3Roles, and the token that its endpoints require.
const (
	S3RoleARN   = "arn:aws:iam::123456789012:role/backup"
	S3RoleToken = "role+token/5Kd1"
)

// S3Roles imitates STS, a container agent (at /container) and IMDSv2 on loopback. They
// return the keys of the S3 server, which accepts no session token.
type S3Roles struct {
	URL      string
	Requests atomic.Int64
}

// StartS3Roles starts the endpoints. They end with the test.
func StartS3Roles(t testing.TB) *S3Roles {
	roles := &S3Roles{}
	server := httptest.NewServer(roles)
	t.Cleanup(server.Close)
	roles.URL = server.URL
	return roles
}

func (s *S3Roles) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	const instanceRoles = "GET /latest/meta-data/iam/security-credentials/"
	s.Requests.Add(1)
	call := r.Method + " " + r.URL.Path
	expiry := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	hasSession := r.Header.Get("X-aws-ec2-metadata-token") == S3RoleToken
	switch {
	case call == "PUT /latest/api/token" && r.Header.Get("X-aws-ec2-metadata-token-ttl-seconds") != "":
		_, _ = io.WriteString(w, S3RoleToken)
	case call == instanceRoles && hasSession:
		_, _ = io.WriteString(w, "backup")
	case call == instanceRoles+"backup" && hasSession,
		call == "GET /container" && r.Header.Get("Authorization") == S3RoleToken:
		fmt.Fprintf(w, `{"AccessKeyId": %q, "SecretAccessKey": %q, "Token": "", "Expiration": %q}`,
			S3AccessKey, S3SecretKey, expiry)
	case call == "POST /" && r.PostFormValue("Action") == "AssumeRoleWithWebIdentity" &&
		r.PostFormValue("RoleArn") == S3RoleARN && r.PostFormValue("WebIdentityToken") == S3RoleToken:
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
  <AssumeRoleWithWebIdentityResult><Credentials>
    <AccessKeyId>%s</AccessKeyId><SecretAccessKey>%s</SecretAccessKey><Expiration>%s</Expiration>
  </Credentials></AssumeRoleWithWebIdentityResult>
</AssumeRoleWithWebIdentityResponse>`, S3AccessKey, S3SecretKey, expiry)
	default:
		http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>"+S3RoleToken+
			"</Message></Error></ErrorResponse>", http.StatusForbidden)
	}
}
