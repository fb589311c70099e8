// Command versitygw serves a directory through versitygw's S3 API, for the backup
// tests. It links only the POSIX backend, to shorten the build.
//
// Usage: versitygw ADDRESS DATA_DIR METADATA_DIR REGION ACCESS_KEY SECRET_KEY
package main

import (
	"log"
	"os"

	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/middlewares"
)

func main() {
	if len(os.Args) != 7 {
		log.Fatal("usage: versitygw ADDRESS DATA_DIR METADATA_DIR REGION ACCESS_KEY SECRET_KEY")
	}
	address, data, metadata, region := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	root := middlewares.RootUserConfig{Access: os.Args[5], Secret: os.Args[6]}

	// Metadata is stored in files, because not every file system has user xattrs.
	sidecar, err := meta.NewSideCar(metadata)
	if err != nil {
		log.Fatal(err)
	}
	options := posix.PosixOpts{SideCarDir: metadata, NewDirPerm: 0o700}
	backend, err := posix.New(data, sidecar, options)
	if err != nil {
		log.Fatal(err)
	}
	iam := auth.NewIAMServiceSingle(auth.Account{
		Access: root.Access, Secret: root.Secret, Role: auth.RoleAdmin})
	server, err := s3api.New(backend, root, region, iam, nil, nil, nil, nil,
		s3api.WithKeepAlive(), s3api.WithQuiet(), s3api.WithHealth("/health"),
		s3api.WithMpMaxParts(10000), s3api.WithConcurrencyLimiter(1000, 1000))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(server.ServeMultiPort([]string{address}))
}
